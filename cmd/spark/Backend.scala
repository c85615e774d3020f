package org.apache.spark.scheduler.cluster.muster

import java.util.concurrent.{ScheduledThreadPoolExecutor, ThreadPoolExecutor}

import scala.concurrent.Future
import scala.concurrent.duration._

import org.json4s.JObject
import org.json4s.JsonDSL._

import org.apache.spark.SparkException
import org.apache.spark.resource.ResourceProfile
import org.apache.spark.rpc.RpcAddress
import org.apache.spark.scheduler.{ExecutorLossReason, ExecutorProcessLost, TaskSchedulerImpl}
import org.apache.spark.scheduler.cluster.CoarseGrainedSchedulerBackend
import org.apache.spark.util.ThreadUtils

/** Connects Spark's scheduler to an ExecutorPool, and the pool to a Subscription. */
private class Backend(scheduler: TaskSchedulerImpl, settings: Settings, client: Client)
  extends CoarseGrainedSchedulerBackend(scheduler, scheduler.sc.env.rpcEnv) with ExecutorPool.Driver {

  private val sc = scheduler.sc
  private val subscription = new Subscription(client, settings.nodes, frameworkInfo)
  private val pool = new ExecutorPool(settings, new TaskTemplate(sc, settings, applicationId()), this)

  // This thread owns the pool. Spark calls the backend with locks held, so those calls must not wait for HTTP.
  private val poolThread = new ScheduledThreadPoolExecutor(
    1, ThreadUtils.namedThreadFactory("muster-executor-pool"), new ThreadPoolExecutor.DiscardPolicy)

  override def applicationId(): String = subscription.frameworkId

  override def start(): Unit = {
    super.start()
    requestExecutors(settings.initialExecutors)
    ThreadUtils.namedThreadFactory("muster-events").newThread(abortOnError {
      subscription.run(session => enqueue(pool.handleSession(session)), event => enqueue(pool.handleEvent(event)))
    }).start()
  }

  override def stop(): Unit = {
    poolThread.shutdownNow() // first, so that exiting executors are not replaced
    try super.stop() finally subscription.tearDown()
  }

  override def sufficientResourcesRegistered(): Boolean =
    totalRegisteredExecutors.get >= settings.initialExecutors * minRegisteredRatio

  // Spark allows only the default resource profile with external cluster managers.
  override protected def doRequestTotalExecutors(totals: Map[ResourceProfile, Int]): Future[Boolean] = {
    enqueue(pool.setTarget(totals.values.sum))
    Future.successful(true)
  }

  override protected def doKillExecutors(executorIds: Seq[String]): Future[Boolean] = {
    enqueue(executorIds.foreach(pool.kill(_, ExecutorProcessLost("killed by the driver"))))
    Future.successful(true)
  }

  override protected def createDriverEndpoint(): DriverEndpoint = new DriverEndpoint {
    // By default, Spark blames a closed connection on the application. Wait for the task's status instead.
    override def onDisconnected(address: RpcAddress): Unit = for (id <- addressToExecutorId.get(address)) {
      disableExecutor(id)
      val reason = ExecutorProcessLost("disconnected, and muster reported no status", causedByApp = false)
      enqueue(if (isRegistered(id)) pool.kill(id, reason), delay = Backend.StatusTimeout)
    }
  }

  override def isRegistered(executorId: String): Boolean = getExecutorIds().contains(executorId)

  override def isNodeExcluded(hostname: String): Boolean = scheduler.excludedNodes().contains(hostname)

  override def reportLoss(executorId: String, reason: ExecutorLossReason): Unit = removeExecutor(executorId, reason)

  private def frameworkInfo: JObject = {
    val capabilities = List("MULTI_ROLE", "PARTITION_AWARE", "RESERVATION_REFINEMENT", "TASK_KILLING_STATE") ++
      Option.when(settings.revocable)("REVOCABLE_RESOURCES")
    ("name" -> sc.appName) ~ ("user" -> settings.user) ~ ("roles" -> List(settings.role)) ~
      ("checkpoint" -> true) ~ ("failover_timeout" -> settings.failoverSeconds) ~ ("webui_url" -> sc.uiWebUrl) ~
      ("labels" -> ("labels" -> List(("key" -> "muster.pools") ~ ("value" -> settings.pools)))) ~
      ("capabilities" -> capabilities.map("type" -> _))
  }

  private def enqueue(action: => Unit, delay: FiniteDuration = Duration.Zero): Unit =
    poolThread.schedule(abortOnError(action), delay.length, delay.unit)

  private def abortOnError(action: => Unit): Runnable = () =>
    try action
    catch {
      case e: Throwable if poolThread.isShutdown => logDebug("Error during shutdown", e)
      case e: Throwable => // includes the linkage errors of a jar that was built for another Spark
        logError("Stopping the application", e)
        try scheduler.error(e.getMessage)
        catch { case idle: SparkException => logDebug("No running job to abort", idle) }
        finally sc.stopInNewThread()
    }
}

private object Backend {
  /** How long the Spark tasks of a disconnected executor wait for muster's status before they are retried. */
  private val StatusTimeout = 15.seconds
}
