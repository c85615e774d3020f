package org.apache.spark.scheduler.cluster.muster

import java.nio.charset.StandardCharsets.UTF_8
import java.util.{Base64, UUID}

import scala.concurrent.duration._

import org.json4s.JValue
import org.json4s.JsonDSL._

import org.apache.spark.{SecurityManager, SparkConf, SparkContext}
import org.apache.spark.internal.config._
import org.apache.spark.rpc.RpcEndpointAddress
import org.apache.spark.scheduler.cluster.CoarseGrainedSchedulerBackend
import org.apache.spark.util.Utils

/** Builds the TaskInfo that runs a Spark executor. */
private class TaskTemplate(sc: SparkContext, settings: Settings, appId: String) {
  import TaskTemplate._

  private val conf = sc.conf

  // Task IDs differ between applications, so that commands such as `muster logs` need no framework ID.
  private val taskIdPrefix = s"spark-${UUID.randomUUID.toString.take(8)}."

  def taskId(executorId: String): String = taskIdPrefix + executorId

  def executorId(taskId: String): String = taskId.stripPrefix(taskIdPrefix)

  def build(executorId: String, offer: Offer, resources: List[JValue]): JValue =
    ("name" -> s"${sc.appName}-$executorId") ~
      ("task_id" -> ("value" -> taskId(executorId))) ~
      ("agent_id" -> ("value" -> offer.agentId)) ~
      ("resources" -> resources) ~
      ("container" -> container) ~
      ("labels" -> ("labels" -> labels)) ~
      ("kill_policy" -> ("shutdown_delay" -> ("nanoseconds" -> ShutdownDelay.toNanos))) ~
      ("command" ->
        ("value" -> script(executorId, offer.hostname)) ~
        ("uris" -> settings.uris.map(uri => ("value" -> uri) ~ ("cache" -> true))) ~
        ("environment" -> ("variables" -> (variables(executorId) ++ secrets))))

  private def labels: List[JValue] = {
    val stateless = "muster.stateful" -> "false" // even with volumes
    val all = stateless :: settings.cpuClass.map("muster.cpu_class" -> _).toList
    all.map { case (key, value) => ("key" -> key) ~ ("value" -> value) }
  }

  private def script(executorId: String, hostname: String): String = {
    val driver = RpcEndpointAddress(
      conf.get(DRIVER_HOST_ADDRESS), conf.get(DRIVER_PORT), CoarseGrainedSchedulerBackend.ENDPOINT_NAME)
    val arguments = Seq("org.apache.spark.executor.CoarseGrainedExecutorBackend", "--driver-url", driver.toString,
      "--executor-id", executorId, "--cores", settings.cores.toString, "--app-id", appId)
    Seq(
      """cd "$MESOS_SANDBOX"""", // an image has its own working directory
      s"SPARK_HOME=$$(cd ${quoteForShell(settings.home)} && pwd)",
      s"""export SPARK_HOME SPARK_LOCAL_DIRS="$${SPARK_LOCAL_DIRS:-$$PWD}"""",
      s"node=${quoteForShell(hostname)}",
      """exec "$SPARK_HOME/bin/spark-class" """ + arguments.map(quoteForShell).mkString(" ") +
        s""" --hostname "$${MESOS_CONTAINER_IP:-$$node}"""" // the variable is set on a container network
    ).mkString(" && ")
  }

  private def variables(executorId: String): List[JValue] = {
    val extraOptions = conf.get(EXECUTOR_JAVA_OPTIONS).toSeq
      .flatMap(options => Utils.splitCommandString(Utils.substituteAppNExecIds(options, appId, executorId)))
    val startupOptions = for ((name, value) <- conf.getAll.toSeq if SparkConf.isExecutorStartupConf(name))
      yield s"-D$name=$value"
    val options = startupOptions ++ extraOptions
    val all = Map(
      "SPARK_EXECUTOR_MEMORY" -> s"${settings.heapMiB}m",
      "SPARK_EXECUTOR_OPTS" -> options.map(quoteForLauncher).mkString(" ")) ++
      conf.get(EXECUTOR_CLASS_PATH).map("SPARK_EXECUTOR_CLASSPATH" -> _) ++
      conf.get(EXECUTOR_LIBRARY_PATH).map("LD_LIBRARY_PATH" -> _) ++
      sc.executorEnvs
    all.toList.map { case (name, value) => ("name" -> name) ~ ("value" -> value) }
  }

  /** Returns the secrets that an executor needs before it can fetch its settings from the driver. */
  private def secrets: List[JValue] = {
    val security = sc.env.securityManager
    val all = security.getEnvironmentForSslRpcPasswords ++
      Option(security.getSecretKey()).map(SecurityManager.ENV_AUTH_SECRET -> _)
    all.toList.map { case (name, value) =>
      val data = Base64.getEncoder.encodeToString(value.getBytes(UTF_8))
      ("name" -> name) ~ ("type" -> "SECRET") ~ ("secret" -> ("type" -> "VALUE") ~ ("value" -> ("data" -> data)))
    }
  }

  // A task without a ContainerInfo gets its node's default_container_info.
  private def container: Option[JValue] = Option.when(settings.image.isDefined || settings.volumes.nonEmpty) {
    val image = settings.image.map(name => ("type" -> "DOCKER") ~ ("docker" -> ("name" -> name)))
    val volumes = settings.volumes.map { v =>
      ("host_path" -> v.hostPath) ~ ("container_path" -> v.containerPath) ~ ("mode" -> (if (v.readOnly) "RO" else "RW"))
    }
    ("type" -> "MESOS") ~ ("mesos" -> ("image" -> image)) ~ ("volumes" -> volumes)
  }
}

private object TaskTemplate {
  /**
   * The time between TASK_KILLING and SIGTERM, in which the driver removes the executor. Otherwise, the executor could
   * report the death of its Python workers as a failure of the application. Evictions skip this delay.
   */
  private val ShutdownDelay = 1.second

  private def quoteForShell(word: String): String = "'" + word.replace("'", """'\''""") + "'"

  // Spark: launcher/CommandBuilderUtils.java, parseOptionString.
  private def quoteForLauncher(word: String): String = "\"" + word.replace("\\", "\\\\").replace("\"", "\\\"") + "\""
}
