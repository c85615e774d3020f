package org.apache.spark.scheduler.cluster.muster

import scala.collection.mutable
import scala.concurrent.duration._

import org.json4s.{JNothing, JObject, JValue}
import org.json4s.JsonDSL._

import org.apache.spark.SparkException
import org.apache.spark.internal.Logging
import org.apache.spark.scheduler.{ExecutorLossReason, ExecutorProcessLost}

/** Keeps the requested number of executors running. All methods must be called on the same thread. */
private class ExecutorPool(settings: Settings, template: TaskTemplate, driver: ExecutorPool.Driver) extends Logging {
  import ExecutorPool._

  private val active = mutable.Map.empty[String, String] // executor ID -> agent ID; these count toward the target
  private val stopping = mutable.Map.empty[String, String] // executor ID -> agent ID; killed, but not yet terminal
  private val unconfirmed = mutable.Set.empty[String] // executors without a status in this session
  private val backoff = mutable.Map.empty[String, Deadline] // agents on which an executor failed
  private val executorIds = Iterator.from(1).map(_.toString)
  private var session = Option.empty[Session]
  private var suppressed = Option.empty[Boolean] // None until this session has sent SUPPRESS or REVIVE
  private var target = 0
  private var startFailures = 0

  def setTarget(executors: Int): Unit = {
    target = executors min settings.maxExecutors
    updateDemand()
  }

  /** Removes an executor from Spark and kills its task. */
  def kill(executorId: String, reason: ExecutorLossReason): Unit = {
    val agentId = active.get(executorId) // None if the executor registered after its task was considered lost
    remove(executorId, reason)
    agentId.foreach(killTask(executorId, _))
    updateDemand()
  }

  def handleSession(opened: Session): Unit = {
    session = Some(opened)
    suppressed = None
    unconfirmed ++= active.keys
    reconcile()
    updateDemand()
  }

  /** Handles a scheduler event. Throws SparkException if executors keep failing to start. */
  def handleEvent(event: JValue): Unit = {
    (event \ "type").text match {
      case "OFFERS" => (event \ "offers" \ "offers").children.foreach(json => handleOffer(new Offer(json)))
      case "UPDATE" => handleStatus(event \ "update" \ "status")
      case "HEARTBEAT" => reconcile()
      case other => logDebug(s"Ignoring event $other") // no offers are held, so RESCIND needs no action
    }
    updateDemand()
  }

  // Launching one executor per offer lets the allocator decide by fair share who gets the rest of the node.
  private def handleOffer(offer: Offer): Unit = {
    def reply(refuse: FiniteDuration) =
      ("offer_ids" -> List(offer.id)) ~ ("filters" -> ("refuse_seconds" -> refuse.toSeconds))
    // Spark would reject an executor on an excluded node, which would count as a failed start.
    def usable = backoff.get(offer.agentId).forall(_.isOverdue()) && !driver.isNodeExcluded(offer.hostname)
    offer.select(settings) match {
      case Some(resources) if active.size < target && usable =>
        val id = executorIds.next()
        logInfo(s"Launching executor $id on ${offer.hostname} as task ${template.taskId(id)}")
        active(id) = offer.agentId
        unconfirmed += id
        val launch = ("type" -> "LAUNCH") ~ ("launch" -> ("task_infos" -> List(template.build(id, offer, resources))))
        call("ACCEPT", reply(Duration.Zero) ~ ("operations" -> List(launch)))
      case _ => call("DECLINE", reply(RetryInterval))
    }
  }

  private def handleStatus(status: JValue): Unit = {
    val id = template.executorId((status \ "task_id" \ "value").text)
    val agentId = (status \ "agent_id" \ "value").text
    unconfirmed -= id
    (status \ "state").text match {
      case "TASK_STAGING" | "TASK_STARTING" | "TASK_RUNNING" =>
        if (!active.contains(id)) killTask(id, agentId) // the task was considered lost and has been replaced
      case state =>
        stopping -= id
        if (active.contains(id)) handleLoss(id, state, status)
    }
    if (status \ "uuid" != JNothing) call("ACKNOWLEDGE", reference(id, agentId) ~ ("uuid" -> status \ "uuid"))
  }

  private def handleLoss(id: String, state: String, status: JValue): Unit = {
    val reason = (status \ "reason").text
    val details = Seq(state, reason, (status \ "message").text).filter(_.nonEmpty)
    val message = s"task ${template.taskId(id)}: ${details.mkString(", ")}"
    val failed = FailureStates(state) && reason != "REASON_CONTAINER_PREEMPTED"
    if (failed) {
      logWarning(s"Executor $id failed: $message")
      backoff(active(id)) = RetryInterval.fromNow
      startFailures += 1
    }
    remove(id, ExecutorProcessLost(message, causedByApp = failed))
    // An executor that is starting on an untried agent may only be slow.
    val promising = active.exists { case (other, agentId) => driver.isRegistered(other) || !backoff.contains(agentId) }
    if (startFailures >= MaxStartFailures && !promising)
      throw new SparkException(s"$startFailures executors failed to start; the last was $message")
  }

  private def remove(id: String, reason: ExecutorLossReason): Unit = {
    if (driver.isRegistered(id)) startFailures = 0
    active -= id
    unconfirmed -= id
    driver.reportLoss(id, reason)
  }

  private def killTask(id: String, agentId: String): Unit = {
    stopping(id) = agentId
    call("KILL", reference(id, agentId))
  }

  /** Recovers from launches, kills and status updates that were lost with a session or a leader. */
  private def reconcile(): Unit = {
    if (unconfirmed.nonEmpty) call("RECONCILE", "tasks" -> unconfirmed.toList.map(id => reference(id, active(id))))
    for ((id, agentId) <- stopping) call("KILL", reference(id, agentId))
  }

  /** Requests offers only while executors are missing. This is also how muster knows that the role has work waiting. */
  private def updateDemand(): Unit = {
    val satisfied = active.size >= target
    if (!suppressed.contains(satisfied)) {
      suppressed = Some(satisfied)
      if (satisfied) call("SUPPRESS")
      else {
        call("REQUEST", "requests" -> List[JValue]("resources" -> executorResources))
        call("REVIVE")
      }
    }
  }

  private def executorResources: List[JValue] =
    for ((name, amount) <- List("cpus" -> settings.cores.toLong, "mem" -> settings.memoryMiB))
      yield ("name" -> name) ~ ("type" -> "SCALAR") ~ ("scalar" -> ("value" -> amount)) ~
        ("revocable" -> Option.when(settings.revocable)(JObject()))

  private def reference(id: String, agentId: String): JObject =
    ("task_id" -> ("value" -> template.taskId(id))) ~ ("agent_id" -> ("value" -> agentId))

  private def call(kind: String, body: JValue = JNothing): Unit = session.foreach(_.call(kind, body))
}

private object ExecutorPool {
  /** Spark's view of the executors. */
  trait Driver {
    def isRegistered(executorId: String): Boolean
    def isNodeExcluded(hostname: String): Boolean
    def reportLoss(executorId: String, reason: ExecutorLossReason): Unit
  }

  /** The executor was invalid or exited by itself. In all other cases, muster stopped it or lost its node. */
  private val FailureStates = Set("TASK_ERROR", "TASK_FAILED", "TASK_FINISHED")
  private val MaxStartFailures = 3
  private val RetryInterval = 5.seconds
}
