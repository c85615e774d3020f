// The subset of the Java Native Interface that this library uses. The JNI specification fixes the position of each
// function in the tables, so the build needs no JDK. TestTablesAreJavas_Long compares the tables with a JDK's.
#ifndef JVM_H
#define JVM_H
#include <stddef.h>
#include <stdint.h>

typedef int32_t jint;
typedef int64_t jlong;
typedef uint8_t jboolean;
typedef uint16_t jchar;
typedef struct _jobject *jobject;
typedef struct _jmethodID *jmethodID;
typedef struct _jfieldID *jfieldID;
typedef union {
	jint i;
	jlong j;
	jobject l;
} jvalue;

#define JNI_VERSION 0x00010006 // 1.6
#define NATIVE __attribute__((visibility("default")))

typedef const struct functions *JNIEnv;
struct functions {
	void *from0[6];
	jobject (*FindClass)(JNIEnv *, const char *);
	void *from7[7];
	jint (*ThrowNew)(JNIEnv *, jobject, const char *);
	void *from15[1];
	void (*ExceptionDescribe)(JNIEnv *);
	void (*ExceptionClear)(JNIEnv *);
	void *from18[1];
	jint (*PushLocalFrame)(JNIEnv *, jint);
	jobject (*PopLocalFrame)(JNIEnv *, jobject);
	jobject (*NewGlobalRef)(JNIEnv *, jobject);
	void (*DeleteGlobalRef)(JNIEnv *, jobject);
	void (*DeleteLocalRef)(JNIEnv *, jobject);
	void *from24[1];
	jobject (*NewLocalRef)(JNIEnv *, jobject);
	void *from26[2];
	jobject (*NewObject)(JNIEnv *, jobject, jmethodID, ...);
	void *from29[2];
	jobject (*GetObjectClass)(JNIEnv *, jobject);
	void *from32[1];
	jmethodID (*GetMethodID)(JNIEnv *, jobject, const char *, const char *);
	jobject (*CallObjectMethod)(JNIEnv *, jobject, jmethodID, ...);
	void *from35[2];
	jboolean (*CallBooleanMethod)(JNIEnv *, jobject, jmethodID, ...);
	void *from38[14];
	jlong (*CallLongMethod)(JNIEnv *, jobject, jmethodID, ...);
	void *from53[8];
	void (*CallVoidMethod)(JNIEnv *, jobject, jmethodID, ...);
	void *from62[1];
	void (*CallVoidMethodA)(JNIEnv *, jobject, jmethodID, const jvalue *);
	void *from64[30];
	jfieldID (*GetFieldID)(JNIEnv *, jobject, const char *, const char *);
	jobject (*GetObjectField)(JNIEnv *, jobject, jfieldID);
	jboolean (*GetBooleanField)(JNIEnv *, jobject, jfieldID);
	void *from97[4];
	jlong (*GetLongField)(JNIEnv *, jobject, jfieldID);
	void *from102[8];
	void (*SetLongField)(JNIEnv *, jobject, jfieldID, jlong);
	void *from111[2];
	jmethodID (*GetStaticMethodID)(JNIEnv *, jobject, const char *, const char *);
	jobject (*CallStaticObjectMethod)(JNIEnv *, jobject, jmethodID, ...);
	void *from115[29];
	jfieldID (*GetStaticFieldID)(JNIEnv *, jobject, const char *, const char *);
	void *from145[10];
	void (*SetStaticBooleanField)(JNIEnv *, jobject, jfieldID, jboolean);
	void *from156[7];
	jobject (*NewString)(JNIEnv *, const jchar *, jint);
	jint (*GetStringLength)(JNIEnv *, jobject);
	void *from165[6];
	jint (*GetArrayLength)(JNIEnv *, jobject);
	void *from172[4];
	jobject (*NewByteArray)(JNIEnv *, jint);
	void *from177[23];
	void (*GetByteArrayRegion)(JNIEnv *, jobject, jint, jint, void *);
	void *from201[7];
	void (*SetByteArrayRegion)(JNIEnv *, jobject, jint, jint, const void *);
	void *from209[11];
	void (*GetStringRegion)(JNIEnv *, jobject, jint, jint, jchar *);
	void *from221[5];
	jobject (*NewWeakGlobalRef)(JNIEnv *, jobject);
	void (*DeleteWeakGlobalRef)(JNIEnv *, jobject);
	jboolean (*ExceptionCheck)(JNIEnv *);
};

typedef const struct invocations *JavaVM;
struct invocations {
	void *from0[5];
	jint (*DetachCurrentThread)(JavaVM *);
	jint (*GetEnv)(JavaVM *, void **, jint);
	jint (*AttachCurrentThreadAsDaemon)(JavaVM *, void **, void *);
};

struct attachment { // JavaVMAttachArgs
	jint version;
	char *name;
	jobject group;
};

#endif
