// The native methods of org.apache.mesos.state. Java's state objects and futures each hold a handle to a Go object. A
// variable is a block that only Go interprets.
#include "_cgo_export.h"
#include "block.h"
#include "java.h"

#define STATE "__state"
#define VARIABLE "__variable"
#define STATES(name) NATIVE void Java_org_apache_mesos_state_##name
#define OBJECT(name) NATIVE jobject Java_org_apache_mesos_state_##name
#define FUTURE(name) NATIVE jlong Java_org_apache_mesos_state_##name
#define TRUTH(name) NATIVE jboolean Java_org_apache_mesos_state_##name

static void initialize(JNIEnv *env, jobject self, const char *class, int count, const jobject *strings, jobject credentials) {
	struct block b = {0};
	int ok = 1;
	for (int i = 0; ok && i < count; i++)
		ok = java_add(env, &b, i, 's', strings[i]);
	if (ok && credentials)
		ok = java_add(env, &b, count, 'b', credentials);
	if (ok)
		(*env)->SetLongField(env, self, java_handle(env, self, STATE), (jlong)libmesosState((char *)class, b.data, b.size));
	free(b.data);
}

STATES(ZooKeeperState_initialize__Ljava_lang_String_2JLjava_util_concurrent_TimeUnit_2Ljava_lang_String_2)
(JNIEnv *env, jobject self, jobject servers, jlong timeout, jobject unit, jobject path) {
	initialize(env, self, "ZooKeeperState", 2, (jobject[]){servers, path}, NULL);
}
STATES(ZooKeeperState_initialize__Ljava_lang_String_2JLjava_util_concurrent_TimeUnit_2Ljava_lang_String_2Ljava_lang_String_2_3B)
(JNIEnv *env, jobject self, jobject servers, jlong timeout, jobject unit, jobject path, jobject scheme, jobject credentials) {
	int authenticates = scheme && credentials; // as in Mesos, null for either means no authentication
	initialize(env, self, "ZooKeeperState", authenticates ? 3 : 2, (jobject[]){servers, path, scheme},
		   authenticates ? credentials : NULL);
}
STATES(LogState_initialize)
(JNIEnv *env, jobject self, jobject servers, jlong timeout, jobject unit, jobject path, jlong quorum, jobject log, jint diffs) {
	initialize(env, self, "LogState", 2, (jobject[]){servers, path}, NULL);
}
STATES(LevelDBState_initialize)(JNIEnv *env, jobject self, jobject path) { initialize(env, self, "LevelDBState", 1, (jobject[]){path}, NULL); }

STATES(AbstractState_finalize)(JNIEnv *env, jobject self) { java_finalize(env, self, STATE); }
STATES(ZooKeeperState_finalize)(JNIEnv *env, jobject self) { java_finalize(env, self, STATE); }
STATES(LogState_finalize)(JNIEnv *env, jobject self) { java_finalize(env, self, STATE); }

// Variables

struct variable {
	size_t size;
	char data[]; // item kinds: 0 is the name, 1 the version and 2 the value
};

static struct variable *variable_of(JNIEnv *env, jobject self) {
	struct variable *v = (struct variable *)(*env)->GetLongField(env, self, java_handle(env, self, VARIABLE));
	if (!v)
		java_throw(env, "java/lang/IllegalStateException", "the variable did not come from a state");
	return v;
}

static jobject new_variable(JNIEnv *env, const char *data, size_t size) {
	jobject class = (*env)->FindClass(env, "org/apache/mesos/state/Variable");
	jmethodID make = class ? (*env)->GetMethodID(env, class, "<init>", "()V") : NULL;
	jobject object = make ? (*env)->NewObject(env, class, make) : NULL;
	struct variable *v = object ? malloc(sizeof *v + size) : NULL;
	if (!v)
		return NULL;
	v->size = size;
	memcpy(v->data, data, size);
	(*env)->SetLongField(env, object, java_handle(env, object, VARIABLE), (jlong)v);
	return object;
}

OBJECT(Variable_value)(JNIEnv *env, jobject self) {
	struct variable *v = variable_of(env, self);
	struct item item = {0};
	for (size_t at = 0; v && block_next(v->data, v->size, &at, &item) && item.kind != 2;)
		;
	return v ? java_bytes(env, item) : NULL;
}

OBJECT(Variable_mutate)(JNIEnv *env, jobject self, jobject value) {
	struct variable *v = variable_of(env, self);
	struct block b = {0};
	struct item item;
	for (size_t at = 0; v && block_next(v->data, v->size, &at, &item) && item.kind != 2;) {
		char *to = block_add(&b, item.kind, item.length);
		if (to)
			memcpy(to, item.data, item.length);
	}
	jobject next = v && java_add(env, &b, 2, 'b', value) ? new_variable(env, b.data, b.size) : NULL;
	free(b.data);
	return next;
}

STATES(Variable_finalize)(JNIEnv *env, jobject self) {
	jfieldID field = java_handle(env, self, VARIABLE);
	free((void *)(*env)->GetLongField(env, self, field));
	(*env)->SetLongField(env, self, field, 0);
}

// Futures

static jlong ask(JNIEnv *env, jobject self, const char *method, const char *data, size_t size) {
	uintptr_t state = (uintptr_t)(*env)->GetLongField(env, self, java_handle(env, self, STATE));
	if (!state) {
		java_throw(env, "java/lang/IllegalStateException", "the state was not initialized");
		return 0;
	}
	return (jlong)libmesosAsk(state, (char *)method, (void *)data, size);
}

static jlong ask_name(JNIEnv *env, jobject self, const char *method, jobject name) {
	struct block b = {0};
	jlong future = java_add(env, &b, 0, 's', name) ? ask(env, self, method, b.data, b.size) : 0;
	free(b.data);
	return future;
}

static jlong ask_variable(JNIEnv *env, jobject self, const char *method, jobject variable) {
	struct variable *v = variable_of(env, variable);
	return v ? ask(env, self, method, v->data, v->size) : 0;
}

static jboolean is_done(jlong future) {
	size_t size;
	char *data = libmesosAnswer(future, 0, &size);
	free(data);
	return data != NULL;
}

static jobject new_boolean(JNIEnv *env, int value) {
	jobject class = (*env)->FindClass(env, "java/lang/Boolean");
	jmethodID value_of = class ? (*env)->GetStaticMethodID(env, class, "valueOf", "(Z)Ljava/lang/Boolean;") : NULL;
	return value_of ? (*env)->CallStaticObjectMethod(env, class, value_of, (jint)value) : NULL;
}

// answer converts a result block from Go to a Java object. The first item's kind is v for a variable whose items
// follow, 0 for null, z for a boolean, l for a list whose strings follow, x for an error message, or c if the operation
// was cancelled.
static jobject answer(JNIEnv *env, const char *data, size_t size) {
	struct item item;
	size_t at = 0;
	jobject list;
	if (!block_next(data, size, &at, &item))
		return NULL;
	switch (item.kind) {
	case 'x':
		java_throw(env, "java/util/concurrent/ExecutionException", item.data);
		return NULL;
	case 'c':
		java_throw(env, "java/util/concurrent/CancellationException", "the operation was cancelled");
		return NULL;
	case 'v':
		return new_variable(env, data + at, size - at);
	case 'z':
		return new_boolean(env, *item.data);
	case 'l':
		list = java_list(env);
		while (list && block_next(data, size, &at, &item))
			if (!java_append(env, list, java_string(env, item)))
				return NULL;
		return list ? java_call_object(env, list, "iterator", "()Ljava/util/Iterator;") : NULL;
	}
	return NULL;
}

static jobject await(JNIEnv *env, jlong future, jlong nanoseconds) {
	size_t size;
	char *data = libmesosAnswer(future, nanoseconds, &size);
	if (!data) {
		java_throw(env, "java/util/concurrent/TimeoutException", "the state has not answered yet");
		return NULL;
	}
	jobject result = answer(env, data, size);
	free(data);
	return result;
}

static jobject await_for(JNIEnv *env, jlong future, jlong time, jobject unit) {
	jobject class = (*env)->GetObjectClass(env, unit);
	jmethodID nanoseconds = (*env)->GetMethodID(env, class, "toNanos", "(J)J");
	jlong wait = (*env)->CallLongMethod(env, unit, nanoseconds, time);
	if ((*env)->ExceptionCheck(env))
		return NULL;
	return await(env, future, wait < 0 ? 0 : wait);
}

static void forget(jlong future) {
	if (future) // 0 if the request threw an exception
		libmesosForget(future);
}

// Jars before 0.22 pass futures to methods of the state object. Jars of 0.13 have only ZooKeeperState.

#define EARLIER(class, method)                                                                                            \
	TRUTH(class##__1_1##method##_1cancel)(JNIEnv *env, jobject self, jlong future) { return libmesosCancel(future); } \
	TRUTH(class##__1_1##method##_1is_1cancelled)(JNIEnv *env, jobject self, jlong future) {                           \
		return libmesosCancelled(future);                                                                         \
	}                                                                                                                 \
	TRUTH(class##__1_1##method##_1is_1done)(JNIEnv *env, jobject self, jlong future) { return is_done(future); }      \
	OBJECT(class##__1_1##method##_1get)(JNIEnv *env, jobject self, jlong future) { return await(env, future, -1); }   \
	OBJECT(class##__1_1##method##_1get_1timeout)(JNIEnv *env, jobject self, jlong future, jlong time, jobject unit) { \
		return await_for(env, future, time, unit);                                                                \
	}                                                                                                                 \
	STATES(class##__1_1##method##_1finalize)(JNIEnv *env, jobject self, jlong future) { forget(future); }

#define ASKING(class)                                                                                                                     \
	FUTURE(class##__1_1fetch)(JNIEnv *env, jobject self, jobject name) { return ask_name(env, self, "fetch", name); }                 \
	FUTURE(class##__1_1store)(JNIEnv *env, jobject self, jobject variable) { return ask_variable(env, self, "store", variable); }     \
	FUTURE(class##__1_1expunge)(JNIEnv *env, jobject self, jobject variable) { return ask_variable(env, self, "expunge", variable); } \
	FUTURE(class##__1_1names)(JNIEnv *env, jobject self) { return ask(env, self, "names", NULL, 0); }                                 \
	EARLIER(class, fetch)                                                                                                             \
	EARLIER(class, store)                                                                                                             \
	EARLIER(class, expunge)                                                                                                           \
	EARLIER(class, names)

ASKING(AbstractState)
ASKING(ZooKeeperState)

// Later jars have a separate class for each kind of future.

static jlong future_of(JNIEnv *env, jobject self) { return (*env)->GetLongField(env, self, java_handle(env, self, "future")); }

#define LATER(class)                                                                                                                 \
	TRUTH(AbstractState_00024##class##Future_cancel)(JNIEnv *env, jobject self, jboolean interrupt) {                            \
		return libmesosCancel(future_of(env, self));                                                                         \
	}                                                                                                                            \
	TRUTH(AbstractState_00024##class##Future_isCancelled)(JNIEnv *env, jobject self) {                                           \
		return libmesosCancelled(future_of(env, self));                                                                      \
	}                                                                                                                            \
	TRUTH(AbstractState_00024##class##Future_isDone)(JNIEnv *env, jobject self) { return is_done(future_of(env, self)); }        \
	OBJECT(AbstractState_00024##class##Future_get__)(JNIEnv *env, jobject self) { return await(env, future_of(env, self), -1); } \
	OBJECT(AbstractState_00024##class##Future_get__JLjava_util_concurrent_TimeUnit_2)                                            \
	(JNIEnv *env, jobject self, jlong time, jobject unit) { return await_for(env, future_of(env, self), time, unit); }           \
	STATES(AbstractState_00024##class##Future_finalize)(JNIEnv *env, jobject self) { forget(future_of(env, self)); }

LATER(Fetch)
LATER(Store)
LATER(Expunge)
LATER(Names)
