package org.apache.spark.scheduler.cluster.muster

import java.net.URI

import scala.util.Try

import org.apache.spark.SparkConf
import org.apache.spark.internal.config._
import org.apache.spark.scheduler.cluster.SchedulerBackendUtils
import org.apache.spark.util.Utils

/** The validated configuration of an application. The constructor throws IllegalArgumentException. */
private class Settings(master: String, conf: SparkConf) {
  import Settings._

  for ((name, value) <- conf.getAllWithPrefix(Prefix) if !Names.contains(name))
    reject(Prefix + name, value, s"unknown setting; expected one of ${Names.mkString(", ")}")
  for ((name, value) <- conf.getAllWithPrefix("spark.executor.resource."))
    reject(s"spark.executor.resource.$name", value, "custom resources are not supported")

  val nodes: Seq[Node] = master.stripPrefix(Scheme).split(",", -1).toSeq.map { address =>
    Node.parse(address).getOrElse(reject("spark.master", master, s"expected ${Scheme}HOST[:PORT],..."))
  }
  val role: String = get("role").getOrElse("*")
  val pools: String = get("pools").getOrElse("default")
  val user: String = get("user").getOrElse(sys.props("user.name"))
  val failoverSeconds: Long = conf.getTimeAsSeconds(Prefix + "failoverTimeout", "10m")
  if (failoverSeconds <= 0) reject(Prefix + "failoverTimeout", s"${failoverSeconds}s", "must be positive")

  val revocable: Boolean = conf.getBoolean(Prefix + "executor.revocable", defaultValue = false)

  /** The executors' CPU class. Revocable executors have none, because they yield to both classes. */
  val cpuClass: Option[String] = get("executor.cpuClass").map {
    case name @ ("service" | "batch") => name
    case other => reject(Prefix + "executor.cpuClass", other, "expected service or batch")
  }.filterNot(_ => revocable)

  val image: Option[String] = get("executor.image")
  val home: String = get("executor.home")
    .orElse(if (image.isDefined) Some("/opt/spark") else sys.env.get("SPARK_HOME"))
    .getOrElse(reject(Prefix + "executor.home", "", "required if SPARK_HOME is not set"))
  val uris: Seq[String] = list("executor.uris")
  val volumes: Seq[Volume] = list("executor.volumes").map {
    case VolumeSyntax(host, container, mode) => Volume(host, container, readOnly = mode == "ro")
    case other => reject(Prefix + "executor.volumes", other, "expected /HOST_PATH:CONTAINER_PATH[:ro|:rw]")
  }

  val cores: Int = conf.get(EXECUTOR_CORES)
  val heapMiB: Long = conf.get(EXECUTOR_MEMORY)

  /** An executor's memory limit, calculated as on YARN. */
  val memoryMiB: Long = {
    val proportional = (heapMiB * conf.get(EXECUTOR_MEMORY_OVERHEAD_FACTOR)).toLong
    val overhead = conf.get(EXECUTOR_MEMORY_OVERHEAD).getOrElse(proportional max conf.get(EXECUTOR_MIN_MEMORY_OVERHEAD))
    val offHeap = if (conf.get(MEMORY_OFFHEAP_ENABLED)) conf.get(MEMORY_OFFHEAP_SIZE) >> 20 else 0L
    heapMiB + overhead + offHeap + conf.get(Python.PYSPARK_EXECUTOR_MEMORY).getOrElse(0L)
  }

  val maxExecutors: Int = conf.get(CORES_MAX).fold(Int.MaxValue) { total =>
    if (total < cores) reject(CORES_MAX.key, total.toString, s"less than ${EXECUTOR_CORES.key} ($cores)")
    total / cores
  }
  val initialExecutors: Int = {
    val default = if (conf.contains(CORES_MAX)) maxExecutors else SchedulerBackendUtils.DEFAULT_NUMBER_EXECUTORS
    SchedulerBackendUtils.getInitialTargetExecutorNumber(conf, default) min maxExecutors
  }

  private def get(name: String): Option[String] = conf.getOption(Prefix + name).filter(_.nonEmpty)

  private def list(name: String): Seq[String] = get(name).toSeq.flatMap(Utils.stringToSeq)
}

private object Settings {
  /** spark-submit rejects unknown master URLs, but accepts any that starts with "spark". */
  final val Scheme = "spark+muster://" // inlined, because Spark 3 cannot initialize this object

  private val Prefix = "spark.muster."
  private val Names = Seq("role", "pools", "user", "failoverTimeout", "executor.cpuClass",
    "executor.home", "executor.image", "executor.revocable", "executor.uris", "executor.volumes")
  private val VolumeSyntax = "(/[^:]*):([^:]+)(?::(ro|rw))?".r

  def reject(name: String, value: String, problem: String): Nothing =
    throw new IllegalArgumentException(s"invalid $name '$value': $problem")
}

/** A directory of the node that is mounted into executors. */
private case class Volume(hostPath: String, containerPath: String, readOnly: Boolean)

/** The address of a node's API. */
private case class Node(host: String, port: Int) {
  def isLoopback: Boolean = host.matches("""localhost|127(\.\d+){3}|\[::1]""")

  override def toString: String = s"$host:$port"
}

private object Node {
  /** Parses HOST[:PORT]. */
  def parse(address: String): Option[Node] = Try(new URI(s"//$address")).toOption
    .filter(u => u.getHost != null && u.getUserInfo == null && u.getRawAuthority == address && u.getPort <= 65535)
    .map(u => Node(u.getHost, if (u.getPort < 0) 5050 else u.getPort))
}
