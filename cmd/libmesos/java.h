// Helpers for the native methods of all classes. Each function leaves a Java exception pending when it fails.
#ifndef JAVA_H
#define JAVA_H
#include "jvm.h"

// A field that the Java constructor has set. how selects its encoding for Go: m is a message, s a string, S a
// collection of strings and z a boolean. Some jar versions lack some fields.
struct field {
	char how;
	const char *name, *signature;
};

// java_create creates the Go object for a Java object, and stores a reference to it in the field named by handle.
void java_create(JNIEnv *env, jobject self, const char *class, const char *handle, const struct field *fields, int count);

// java_call calls the named method of the Go object. how has one letter per parameter: m is a message, M a collection
// of messages, S a collection of strings, b bytes and z a boolean. It returns the driver's status as a number, or 0
// after an exception.
jint java_call(JNIEnv *env, jobject self, const char *handle, const char *method, const char *how, ...);

// java_callbacks starts the object's callback thread unless it is already running. The thread keeps the object from
// being garbage collected, unless weak is set.
void java_callbacks(JNIEnv *env, jobject self, const char *handle, int weak);

// java_finalize releases the Go object.
void java_finalize(JNIEnv *env, jobject self, const char *handle);

// java_status converts a number to an org.apache.mesos.Protos.Status. It returns NULL for 0.
jobject java_status(JNIEnv *env, jobject self, jint status);

void java_throw(JNIEnv *env, const char *class, const char *message);

// Helpers shared with state.c. java_add returns 0 after an exception.
struct block;
struct item;
int java_add(JNIEnv *env, struct block *b, uint32_t kind, char how, jobject object);
jobject java_bytes(JNIEnv *env, struct item bytes);
jobject java_string(JNIEnv *env, struct item text);
jobject java_list(JNIEnv *env);
int java_append(JNIEnv *env, jobject list, jobject one);
jfieldID java_handle(JNIEnv *env, jobject self, const char *name);
jobject java_call_object(JNIEnv *env, jobject object, const char *name, const char *signature);

#endif
