#include <pthread.h>
#include <stdarg.h>

#include "_cgo_export.h"
#include "block.h"
#include "java.h"

static JavaVM *vm;

// JNI_OnLoad sets MesosNativeLibrary.loaded. Otherwise a program that calls System.load itself would load the library
// twice.
NATIVE jint JNI_OnLoad(JavaVM *loader, void *reserved) {
	JNIEnv *env;
	vm = loader;
	if ((*vm)->GetEnv(vm, (void **)&env, JNI_VERSION) != 0)
		return -1;
	jobject class = (*env)->FindClass(env, "org/apache/mesos/MesosNativeLibrary");
	jfieldID loaded = class ? (*env)->GetStaticFieldID(env, class, "loaded", "Z") : NULL;
	if (loaded)
		(*env)->SetStaticBooleanField(env, class, loaded, 1);
	else
		(*env)->ExceptionClear(env);
	return JNI_VERSION;
}

void java_throw(JNIEnv *env, const char *class, const char *message) {
	jobject c = (*env)->FindClass(env, class);
	if (c)
		(*env)->ThrowNew(env, c, message);
}

static int out_of_memory(JNIEnv *env) {
	java_throw(env, "java/lang/OutOfMemoryError", "libmesos");
	return 0;
}

static jmethodID method(JNIEnv *env, jobject object, const char *name, const char *signature) {
	jobject class = (*env)->GetObjectClass(env, object);
	jmethodID m = (*env)->GetMethodID(env, class, name, signature);
	(*env)->DeleteLocalRef(env, class);
	return m;
}

jobject java_call_object(JNIEnv *env, jobject object, const char *name, const char *signature) {
	jmethodID m = method(env, object, name, signature);
	jobject result = m ? (*env)->CallObjectMethod(env, object, m) : NULL;
	return (*env)->ExceptionCheck(env) ? NULL : result;
}

// find_class loads a class such as org.apache.mesos.Protos$Offer with the class loader of self. FindClass would see
// only system classes on a thread that Java did not create.
static jobject find_class(JNIEnv *env, jobject self, const char *name, size_t length) {
	jchar wide[256];
	size_t n = 0;
	for (; n < length && n < sizeof wide / sizeof *wide; n++)
		wide[n] = (unsigned char)name[n];
	jobject own = (*env)->GetObjectClass(env, self);
	jobject loader = java_call_object(env, own, "getClassLoader", "()Ljava/lang/ClassLoader;");
	if ((*env)->ExceptionCheck(env))
		return NULL;
	jobject class = (*env)->FindClass(env, "java/lang/Class");
	jmethodID for_name = class ? (*env)->GetStaticMethodID(env, class, "forName", "(Ljava/lang/String;ZLjava/lang/ClassLoader;)Ljava/lang/Class;") : NULL;
	jobject text = for_name ? (*env)->NewString(env, wide, n) : NULL;
	jobject found = text ? (*env)->CallStaticObjectMethod(env, class, for_name, text, (jint)1, loader) : NULL;
	return (*env)->ExceptionCheck(env) ? NULL : found;
}

// From Java to Go

static int add_bytes(JNIEnv *env, struct block *b, uint32_t kind, jobject array) {
	jint length = (*env)->GetArrayLength(env, array);
	char *to = block_add(b, kind, length);
	if (!to)
		return out_of_memory(env);
	(*env)->GetByteArrayRegion(env, array, 0, length, to);
	return 1;
}

static int add_string(JNIEnv *env, struct block *b, uint32_t kind, jobject string) {
	jint length = (*env)->GetStringLength(env, string);
	char *to = block_add(b, kind, length * sizeof(jchar));
	jchar *text = malloc((length + 1) * sizeof(jchar)); // data in the block is not aligned
	if (to && text) {
		(*env)->GetStringRegion(env, string, 0, length, text);
		memcpy(to, text, length * sizeof(jchar));
	}
	free(text);
	return to && text ? 1 : out_of_memory(env);
}

static int add_message(JNIEnv *env, struct block *b, uint32_t kind, jobject message) {
	jobject bytes = java_call_object(env, message, "toByteArray", "()[B");
	int ok = bytes && add_bytes(env, b, kind, bytes);
	(*env)->DeleteLocalRef(env, bytes);
	return ok;
}

static int add_all(JNIEnv *env, struct block *b, uint32_t kind, char how, jobject collection) {
	jobject all = java_call_object(env, collection, "iterator", "()Ljava/util/Iterator;");
	jobject class = all ? (*env)->FindClass(env, "java/util/Iterator") : NULL;
	jmethodID has_next = class ? (*env)->GetMethodID(env, class, "hasNext", "()Z") : NULL;
	jmethodID next = has_next ? (*env)->GetMethodID(env, class, "next", "()Ljava/lang/Object;") : NULL;
	while (next && (*env)->CallBooleanMethod(env, all, has_next) && !(*env)->ExceptionCheck(env)) {
		jobject one = (*env)->CallObjectMethod(env, all, next);
		if ((*env)->ExceptionCheck(env) || !java_add(env, b, kind, how, one))
			return 0;
		(*env)->DeleteLocalRef(env, one);
	}
	return !(*env)->ExceptionCheck(env);
}

int java_add(JNIEnv *env, struct block *b, uint32_t kind, char how, jobject object) {
	if (!object) {
		java_throw(env, "java/lang/NullPointerException", "null was given to libmesos");
		return 0;
	}
	switch (how) {
	case 'm':
		return add_message(env, b, kind, object);
	case 'b':
		return add_bytes(env, b, kind, object);
	case 's':
		return add_string(env, b, kind, object);
	case 'M':
		return add_all(env, b, kind, 'm', object);
	default: // S
		return add_all(env, b, kind, 's', object);
	}
}

static int add_boolean(JNIEnv *env, struct block *b, uint32_t kind, int value) {
	char *to = block_add(b, kind, 1);
	if (!to)
		return out_of_memory(env);
	*to = value != 0;
	return 1;
}

// Objects

jfieldID java_handle(JNIEnv *env, jobject self, const char *handle) {
	jobject class = (*env)->GetObjectClass(env, self);
	jfieldID field = (*env)->GetFieldID(env, class, handle, "J");
	(*env)->DeleteLocalRef(env, class);
	return field;
}

static uintptr_t handle_of(JNIEnv *env, jobject self, const char *handle) {
	jfieldID field = java_handle(env, self, handle);
	return field ? (uintptr_t)(*env)->GetLongField(env, self, field) : 0;
}

void java_create(JNIEnv *env, jobject self, const char *name, const char *handle, const struct field *fields, int count) {
	struct block b = {0};
	jobject class = (*env)->GetObjectClass(env, self);
	for (int i = 0; i < count; i++) {
		jfieldID field = (*env)->GetFieldID(env, class, fields[i].name, fields[i].signature);
		if (!field) {
			(*env)->ExceptionClear(env);
			continue;
		}
		int ok = 1;
		if (fields[i].how == 'z') {
			ok = add_boolean(env, &b, i, (*env)->GetBooleanField(env, self, field));
		} else {
			jobject value = (*env)->GetObjectField(env, self, field);
			ok = !value || java_add(env, &b, i, fields[i].how, value);
		}
		if (!ok) {
			free(b.data);
			return;
		}
	}
	uintptr_t object = libmesosNew((char *)name, b.data, b.size);
	free(b.data);
	(*env)->SetLongField(env, self, java_handle(env, self, handle), (jlong)object);
}

jint java_call(JNIEnv *env, jobject self, const char *handle, const char *name, const char *how, ...) {
	uintptr_t object = handle_of(env, self, handle);
	if (!object) {
		if (!(*env)->ExceptionCheck(env))
			java_throw(env, "java/lang/IllegalStateException", "the driver was not initialized");
		return 0;
	}
	struct block b = {0};
	va_list parameters;
	va_start(parameters, how);
	int ok = 1;
	for (int i = 0; ok && how[i]; i++)
		ok = how[i] == 'z' ? add_boolean(env, &b, i, va_arg(parameters, int)) : java_add(env, &b, i, how[i], va_arg(parameters, jobject));
	va_end(parameters);
	jint status = ok ? libmesosCall(object, (char *)name, b.data, b.size) : 0;
	free(b.data);
	return status;
}

void java_finalize(JNIEnv *env, jobject self, const char *handle) {
	uintptr_t object = handle_of(env, self, handle);
	if (!object)
		return;
	(*env)->SetLongField(env, self, java_handle(env, self, handle), 0);
	libmesosDelete(object);
}

jobject java_status(JNIEnv *env, jobject self, jint status) {
	static const char name[] = "org.apache.mesos.Protos$Status";
	jobject class = status ? find_class(env, self, name, sizeof name - 1) : NULL;
	jmethodID value_of = class ? (*env)->GetStaticMethodID(env, class, "valueOf", "(I)Lorg/apache/mesos/Protos$Status;") : NULL;
	return value_of ? (*env)->CallStaticObjectMethod(env, class, value_of, status) : NULL;
}

// From Go to Java

// A parser holds the class of the messages that follow, and its method that parses one.
struct parser {
	jobject class;
	jmethodID parse;
};

static int find_parser(JNIEnv *env, jobject self, struct parser *p, struct item name) {
	char signature[300] = "([B)L";
	size_t n = strlen(signature);
	for (uint32_t i = 0; i < name.length && n < sizeof signature - 2; i++)
		signature[n++] = name.data[i] == '.' ? '/' : name.data[i];
	signature[n++] = ';';
	signature[n] = 0;
	p->class = find_class(env, self, name.data, name.length);
	p->parse = p->class ? (*env)->GetStaticMethodID(env, p->class, "parseFrom", signature) : NULL;
	return p->parse != NULL;
}

jobject java_bytes(JNIEnv *env, struct item bytes) {
	jobject array = (*env)->NewByteArray(env, bytes.length);
	if (array)
		(*env)->SetByteArrayRegion(env, array, 0, bytes.length, bytes.data);
	return array;
}

static jobject new_message(JNIEnv *env, struct parser *p, struct item bytes) {
	jobject array = java_bytes(env, bytes);
	jobject message = array ? (*env)->CallStaticObjectMethod(env, p->class, p->parse, array) : NULL;
	(*env)->DeleteLocalRef(env, array);
	return (*env)->ExceptionCheck(env) ? NULL : message;
}

jobject java_string(JNIEnv *env, struct item text) {
	jchar *copy = malloc(text.length + 1); // data in the block is not aligned
	if (!copy) {
		out_of_memory(env);
		return NULL;
	}
	memcpy(copy, text.data, text.length);
	jobject string = (*env)->NewString(env, copy, text.length / sizeof(jchar));
	free(copy);
	return string;
}

jobject java_list(JNIEnv *env) {
	jobject class = (*env)->FindClass(env, "java/util/ArrayList");
	jmethodID make = class ? (*env)->GetMethodID(env, class, "<init>", "()V") : NULL;
	return make ? (*env)->NewObject(env, class, make) : NULL;
}

int java_append(JNIEnv *env, jobject list, jobject one) {
	jmethodID add = one ? method(env, list, "add", "(Ljava/lang/Object;)Z") : NULL;
	if (add)
		(*env)->CallBooleanMethod(env, list, add, one);
	(*env)->DeleteLocalRef(env, one);
	return !(*env)->ExceptionCheck(env);
}

// callback makes the call that a block describes, on the object stored in a field of self. The first item holds the
// field's name, its type, the method and its signature, each NUL-terminated. The other items are the parameters after
// self: c names the class of the following messages, m is a message, l starts a list whose elements are the e messages,
// b is bytes, i an integer and s a UTF-16 string.
static void callback(JNIEnv *env, jobject self, const char *data, size_t size) {
	struct item item;
	size_t at = 0;
	if (!block_next(data, size, &at, &item))
		return;
	const char *field = item.data, *type = field + strlen(field) + 1;
	const char *name = type + strlen(type) + 1, *signature = name + strlen(name) + 1;
	jvalue parameters[8] = {{.l = self}};
	struct parser parser = {0};
	int n = 1;
	while (block_next(data, size, &at, &item) && n < 8) {
		int ok = 1;
		switch (item.kind) {
		case 'c':
			ok = find_parser(env, self, &parser, item);
			break;
		case 'm':
			ok = (parameters[n++].l = new_message(env, &parser, item)) != NULL;
			break;
		case 'l':
			ok = (parameters[n++].l = java_list(env)) != NULL;
			break;
		case 'e':
			ok = java_append(env, parameters[n - 1].l, new_message(env, &parser, item));
			break;
		case 'b':
			ok = (parameters[n++].l = java_bytes(env, item)) != NULL;
			break;
		case 's':
			ok = (parameters[n++].l = java_string(env, item)) != NULL;
			break;
		case 'i':
			memcpy(&parameters[n++].i, item.data, sizeof(jint));
		}
		if (!ok)
			return;
	}
	jobject class = (*env)->GetObjectClass(env, self);
	jfieldID holder = (*env)->GetFieldID(env, class, field, type);
	jobject target = holder ? (*env)->GetObjectField(env, self, holder) : NULL;
	jmethodID m = target ? method(env, target, name, signature) : NULL;
	if (m)
		(*env)->CallVoidMethodA(env, target, m, parameters);
}

// The state of an object's callback thread. The references are JNI global references.
struct thread {
	uintptr_t callbacks;
	jobject self, loader;
	int weak;
};

static jobject current_thread(JNIEnv *env) {
	jobject class = (*env)->FindClass(env, "java/lang/Thread");
	jmethodID current = class ? (*env)->GetStaticMethodID(env, class, "currentThread", "()Ljava/lang/Thread;") : NULL;
	jobject thread = current ? (*env)->CallStaticObjectMethod(env, class, current) : NULL;
	return (*env)->ExceptionCheck(env) ? NULL : thread;
}

static void end(JNIEnv *env, struct thread *t) {
	if (t->weak)
		(*env)->DeleteWeakGlobalRef(env, t->self);
	else
		(*env)->DeleteGlobalRef(env, t->self);
	if (t->loader)
		(*env)->DeleteGlobalRef(env, t->loader);
	libmesosLeave(t->callbacks);
	free(t);
}

static void use_loader(JNIEnv *env, jobject loader) {
	jobject thread = current_thread(env);
	jmethodID set = thread ? method(env, thread, "setContextClassLoader", "(Ljava/lang/ClassLoader;)V") : NULL;
	if (set)
		(*env)->CallVoidMethod(env, thread, set, loader);
	if ((*env)->ExceptionCheck(env))
		(*env)->ExceptionClear(env); // fall back to the system class loader
}

// run makes all callbacks of one object, on a Java daemon thread. It asks Go for each callback, so there is never a Go
// frame below a Java frame.
static void *run(void *argument) {
	struct thread *t = argument;
	struct attachment as = {JNI_VERSION, "libmesos", NULL};
	JNIEnv *env;
	if ((*vm)->AttachCurrentThreadAsDaemon(vm, (void **)&env, &as) != 0)
		return NULL; // the JVM is shutting down
	use_loader(env, t->loader);
	int threw = 0;
	size_t size;
	char *data;
	while ((data = libmesosNext(t->callbacks, threw, &size))) {
		threw = 1;
		if ((*env)->PushLocalFrame(env, 32) == 0) {
			jobject self = (*env)->NewLocalRef(env, t->self);
			if (self)
				callback(env, self, data, size);
			threw = (*env)->ExceptionCheck(env);
			if (threw) {
				(*env)->ExceptionDescribe(env);
				(*env)->ExceptionClear(env);
			}
			(*env)->PopLocalFrame(env, NULL);
		}
		free(data);
	}
	end(env, t);
	(*vm)->DetachCurrentThread(vm);
	return NULL;
}

static jobject context_loader(JNIEnv *env) {
	jobject thread = current_thread(env);
	return thread ? java_call_object(env, thread, "getContextClassLoader", "()Ljava/lang/ClassLoader;") : NULL;
}

void java_callbacks(JNIEnv *env, jobject self, const char *handle, int weak) {
	if ((*env)->ExceptionCheck(env))
		return;
	uintptr_t object = handle_of(env, self, handle);
	uintptr_t callbacks = object ? libmesosEnter(object) : 0;
	if (!callbacks)
		return;
	jobject loader = context_loader(env);
	struct thread *t = malloc(sizeof *t);
	if (!t) {
		libmesosLeave(callbacks);
		out_of_memory(env);
		return;
	}
	*t = (struct thread){callbacks, weak ? (*env)->NewWeakGlobalRef(env, self) : (*env)->NewGlobalRef(env, self),
			     loader ? (*env)->NewGlobalRef(env, loader) : NULL, weak};
	pthread_t id;
	if (pthread_create(&id, NULL, run, t) == 0) {
		pthread_detach(id);
		return;
	}
	end(env, t);
	out_of_memory(env);
}
