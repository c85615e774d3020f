package org.apache.spark.scheduler.cluster.muster

import org.apache.spark.{SparkContext, SparkException}
import org.apache.spark.internal.config.{SHUFFLE_HOST_LOCAL_DISK_READING_ENABLED, TASK_MAX_DIRECT_RESULT_SIZE}
import org.apache.spark.scheduler.{ExternalClusterManager, SchedulerBackend, TaskScheduler, TaskSchedulerImpl}
import org.apache.spark.util.RpcUtils

/** Handles `spark+muster://` master URLs. Spark finds this class through META-INF/services. */
private[spark] class ClusterManager extends ExternalClusterManager {
  override def canCreate(master: String): Boolean = master.startsWith(Settings.Scheme)

  override def createTaskScheduler(sc: SparkContext, master: String): TaskScheduler = {
    checkVersion(sc.version)
    new TaskSchedulerImpl(sc)
  }

  override def createSchedulerBackend(sc: SparkContext, master: String, scheduler: TaskScheduler): SchedulerBackend = {
    // Executors on the same node cannot read each other's sandboxes.
    sc.conf.setIfMissing(SHUFFLE_HOST_LOCAL_DISK_READING_ENABLED, false)
    // The driver would fetch larger results from the executors, which it cannot reach from outside the cluster network.
    sc.conf.setIfMissing(TASK_MAX_DIRECT_RESULT_SIZE, RpcUtils.maxMessageSizeBytes(sc.conf).toLong)
    new Backend(scheduler.asInstanceOf[TaskSchedulerImpl], new Settings(master, sc.conf), new Client(sys.env))
  }

  override def initialize(scheduler: TaskScheduler, backend: SchedulerBackend): Unit =
    scheduler.asInstanceOf[TaskSchedulerImpl].initialize(backend)

  /**
   * Accepts the tested releases, and the one that the jar was built against. Spark's scheduler interfaces are private,
   * so any other release could fail in the middle of a job. This must also run on Spark 3, with Scala 2.12.
   */
  private def checkVersion(version: String): Unit =
    if (!version.matches("""4\.[0-3]\..*""") && version != getClass.getPackage.getImplementationVersion)
      throw new SparkException(s"muster-spark.jar supports Spark 4.0 to 4.3, but this is Spark $version: " +
        "use a supported release, or get the jar of a newer muster with `muster export --example spark DIR`")
}
