// The native methods of org.apache.mesos. Each one specifies how its parameters are encoded for Go.
#include "java.h"

#define FIELDS(f) f, sizeof f / sizeof *f

// org.apache.mesos.MesosSchedulerDriver

#define SCHEDULER(name) NATIVE jobject Java_org_apache_mesos_MesosSchedulerDriver_##name
#define DRIVER "__driver"
#define CALL(name, ...) return java_status(env, self, java_call(env, self, DRIVER, name, __VA_ARGS__))

NATIVE void Java_org_apache_mesos_MesosSchedulerDriver_initialize(JNIEnv *env, jobject self) {
	static const struct field fields[] = {
	    {'m', "framework", "Lorg/apache/mesos/Protos$FrameworkInfo;"},
	    {'s', "master", "Ljava/lang/String;"},
	    {'m', "credential", "Lorg/apache/mesos/Protos$Credential;"},
	    {'z', "implicitAcknowledgements", "Z"},
	    {'S', "suppressedRoles", "Ljava/util/Collection;"},
	};
	java_create(env, self, "MesosSchedulerDriver", DRIVER, FIELDS(fields));
}

NATIVE void Java_org_apache_mesos_MesosSchedulerDriver_finalize(JNIEnv *env, jobject self) { java_finalize(env, self, DRIVER); }

// start starts a driver and its callback thread. If the driver aborts immediately, start waits until the error callback
// has been delivered.
static jobject start(JNIEnv *env, jobject self) {
	jint status = java_call(env, self, DRIVER, "start", "");
	java_callbacks(env, self, DRIVER, 0);
	if (status == 3 && // DRIVER_ABORTED
	    !(*env)->ExceptionCheck(env))
		java_call(env, self, DRIVER, "join", "");
	return (*env)->ExceptionCheck(env) ? NULL : java_status(env, self, status);
}

SCHEDULER(start)(JNIEnv *env, jobject self) { return start(env, self); }
SCHEDULER(stop)(JNIEnv *env, jobject self, jboolean failover) { CALL("stop", "z", failover); }
SCHEDULER(abort)(JNIEnv *env, jobject self) { CALL("abort", ""); }
SCHEDULER(join)(JNIEnv *env, jobject self) { CALL("join", ""); }
SCHEDULER(requestResources)(JNIEnv *env, jobject self, jobject requests) { CALL("requestResources", "M", requests); }
SCHEDULER(launchTasks__Lorg_apache_mesos_Protos_00024OfferID_2Ljava_util_Collection_2Lorg_apache_mesos_Protos_00024Filters_2)
(JNIEnv *env, jobject self, jobject offer, jobject tasks, jobject filters) { CALL("launchTasks", "mMm", offer, tasks, filters); }
SCHEDULER(launchTasks__Ljava_util_Collection_2Ljava_util_Collection_2Lorg_apache_mesos_Protos_00024Filters_2)
(JNIEnv *env, jobject self, jobject offers, jobject tasks, jobject filters) { CALL("launchTasks", "MMm", offers, tasks, filters); }
SCHEDULER(acceptOffers)(JNIEnv *env, jobject self, jobject offers, jobject operations, jobject filters) { CALL("acceptOffers", "MMm", offers, operations, filters); }
SCHEDULER(declineOffer)(JNIEnv *env, jobject self, jobject offer, jobject filters) { CALL("declineOffer", "mm", offer, filters); }
SCHEDULER(killTask)(JNIEnv *env, jobject self, jobject task) { CALL("killTask", "m", task); }
// The JVM looks up the name without a signature first, for every overload, so that name must not be defined.
SCHEDULER(reviveOffers__)(JNIEnv *env, jobject self) { CALL("reviveOffers", ""); }
SCHEDULER(reviveOffers__Ljava_util_Collection_2)(JNIEnv *env, jobject self, jobject roles) { CALL("reviveOffers", "S", roles); }
SCHEDULER(suppressOffers__)(JNIEnv *env, jobject self) { CALL("suppressOffers", ""); }
SCHEDULER(suppressOffers__Ljava_util_Collection_2)(JNIEnv *env, jobject self, jobject roles) { CALL("suppressOffers", "S", roles); }
SCHEDULER(acknowledgeStatusUpdate)(JNIEnv *env, jobject self, jobject status) { CALL("acknowledgeStatusUpdate", "m", status); }
SCHEDULER(sendFrameworkMessage)(JNIEnv *env, jobject self, jobject executor, jobject agent, jobject data) { CALL("sendFrameworkMessage", "mmb", executor, agent, data); }
SCHEDULER(reconcileTasks)(JNIEnv *env, jobject self, jobject statuses) { CALL("reconcileTasks", "M", statuses); }
SCHEDULER(updateFramework)(JNIEnv *env, jobject self, jobject info, jobject suppressed) { CALL("updateFramework", "mS", info, suppressed); }
SCHEDULER(updateFrameworkWithConstraints)(JNIEnv *env, jobject self, jobject info, jobject suppressed, jobject constraints) { CALL("updateFramework", "mSm", info, suppressed, constraints); }

// org.apache.mesos.MesosExecutorDriver

#define EXECUTOR(name) NATIVE jobject Java_org_apache_mesos_MesosExecutorDriver_##name

NATIVE void Java_org_apache_mesos_MesosExecutorDriver_initialize(JNIEnv *env, jobject self) { java_create(env, self, "MesosExecutorDriver", DRIVER, NULL, 0); }
NATIVE void Java_org_apache_mesos_MesosExecutorDriver_finalize(JNIEnv *env, jobject self) { java_finalize(env, self, DRIVER); }
EXECUTOR(start)(JNIEnv *env, jobject self) { return start(env, self); }
EXECUTOR(stop)(JNIEnv *env, jobject self) { CALL("stop", ""); }
EXECUTOR(abort)(JNIEnv *env, jobject self) { CALL("abort", ""); }
EXECUTOR(join)(JNIEnv *env, jobject self) { CALL("join", ""); }
EXECUTOR(sendStatusUpdate)(JNIEnv *env, jobject self, jobject status) { CALL("sendStatusUpdate", "m", status); }
EXECUTOR(sendFrameworkMessage)(JNIEnv *env, jobject self, jobject data) { CALL("sendFrameworkMessage", "b", data); }

// org.apache.mesos.v1.scheduler: these objects are active from construction until they are garbage collected.

#define V1(class, name) NATIVE void Java_org_apache_mesos_v1_scheduler_##class##Mesos_##name
#define MESOS "__mesos"

static void initialize(JNIEnv *env, jobject self) {
	static const struct field fields[] = {
	    {'m', "framework", "Lorg/apache/mesos/v1/Protos$FrameworkInfo;"}, // V0Mesos only
	    {'s', "master", "Ljava/lang/String;"},
	    {'m', "credential", "Lorg/apache/mesos/v1/Protos$Credential;"},
	};
	java_create(env, self, "Mesos", MESOS, FIELDS(fields));
	java_callbacks(env, self, MESOS, 1);
}

V1(V0, initialize)(JNIEnv *env, jobject self) { initialize(env, self); }
V1(V1, initialize)(JNIEnv *env, jobject self) { initialize(env, self); }
V1(V0, finalize)(JNIEnv *env, jobject self) { java_finalize(env, self, MESOS); }
V1(V1, finalize)(JNIEnv *env, jobject self) { java_finalize(env, self, MESOS); }
V1(V0, send)(JNIEnv *env, jobject self, jobject call) { java_call(env, self, MESOS, "send", "m", call); }
V1(V1, send)(JNIEnv *env, jobject self, jobject call) { java_call(env, self, MESOS, "send", "m", call); }
V1(V1, reconnect)(JNIEnv *env, jobject self) { java_call(env, self, MESOS, "reconnect", ""); }

// org.apache.mesos.MesosNativeLibrary

NATIVE jobject Java_org_apache_mesos_MesosNativeLibrary__1version(JNIEnv *env, jobject class) {
	jobject version = (*env)->FindClass(env, "org/apache/mesos/MesosNativeLibrary$Version");
	jmethodID make = version ? (*env)->GetMethodID(env, version, "<init>", "(JJJ)V") : NULL;
	return make ? (*env)->NewObject(env, version, make, (jlong)1, (jlong)11, (jlong)0) : NULL;
}

// org.apache.mesos.Log gives direct access to Mesos's replicated log, which muster does not support.

NATIVE void Java_org_apache_mesos_Log_initialize(JNIEnv *env, jobject self) {
	java_throw(env, "java/lang/UnsupportedOperationException",
		   "muster's libmesos.so has no org.apache.mesos.Log: use another store of the framework, such as org.apache.mesos.state");
}
NATIVE void Java_org_apache_mesos_Log_finalize(JNIEnv *env, jobject self) {}
