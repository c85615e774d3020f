package org.apache.spark.scheduler.cluster.muster

import java.io.IOException
import java.security.cert.CertificateException

import scala.annotation.tailrec
import scala.concurrent.duration._

import org.json4s.{JObject, JValue}
import org.json4s.JsonDSL._

import org.apache.spark.SparkException
import org.apache.spark.internal.Logging

/** Keeps a framework subscribed through any node. The constructor opens the first session or throws. */
private class Subscription(client: Client, seeds: Seq[Node], framework: JObject) extends Logging {
  import Subscription._

  for (node <- seeds if client.exposesToken(node))
    Settings.reject("spark.master", node.toString, "MUSTER_TOKEN would be sent unencrypted; set MUSTER_CA to use TLS")

  private var nodes = seeds // in the order in which to try them; owned by the thread that calls run
  @volatile private var tearingDown = false // TEARDOWN ends the event stream, possibly before the call returns
  @volatile private var closed = false
  @volatile private var session = connect(framework, Some(StartTimeout.fromNow))

  val frameworkId: String = session.frameworkId

  /** Delivers sessions and their events until tearDown is called. Throws if the framework cannot continue. */
  def run(onSession: Session => Unit, onEvent: JValue => Unit): Unit = while (!closed) {
    onSession(session)
    try while (!closed) onEvent(session.nextEvent())
    catch { case e: IOException => if (!tearingDown) logWarning(s"Lost the connection to muster: $e") }
    finally session.close()
    Thread.sleep(RetryInterval.toMillis)
    if (!closed) session = connect(framework ~ ("id" -> ("value" -> frameworkId)), deadline = None)
  }

  /** Removes the framework and its tasks. If there is no session, it waits briefly for run to open one. */
  def tearDown(): Unit = {
    tearingDown = true
    val deadline = TeardownTimeout.fromNow
    while (!session.call("TEARDOWN") && deadline.hasTimeLeft()) Thread.sleep(RetryInterval.toMillis)
    if (deadline.isOverdue()) logWarning(s"Framework $frameworkId may remain until its failover timeout expires")
    closed = true
    session.close()
  }

  /** Tries the nodes in turn, until one accepts the subscription, all reject it, or the deadline expires. */
  @tailrec
  private def connect(info: JValue, deadline: Option[Deadline]): Session = {
    val attempts = nodes.to(LazyList).map(node => node -> tryNode(node, info))
    attempts.collectFirst { case (_, Right(opened)) => opened } match {
      case Some(opened) => opened
      case None =>
        val errors = attempts.collect { case (node, Left(e)) => node -> e }
        val message = "Failed to subscribe to muster: " + errors.map { case (node, e) => s"$node: $e" }.mkString("; ")
        val rejected = errors.forall { case (_, e) => isPermanent(e) }
        if (closed || rejected || deadline.exists(_.isOverdue())) throw new SparkException(message)
        logWarning(message)
        Thread.sleep(RetryInterval.toMillis)
        connect(info, deadline)
    }
  }

  private def tryNode(node: Node, info: JValue): Either[IOException, Session] =
    try {
      val members = client.listNodes(node)
      val opened = Session.open(client, node, info)
      logInfo(s"Subscribed to muster through $node as framework ${opened.frameworkId}")
      nodes = (members ++ seeds).distinct.filter(_ != node) :+ node
      Right(opened)
    } catch { case e: IOException => Left(e) }
}

private object Subscription {
  private val StartTimeout = 30.seconds
  private val TeardownTimeout = 10.seconds
  private val RetryInterval = 1.second

  @tailrec
  private def isPermanent(error: Throwable): Boolean = error match {
    case null => false
    case StatusException(status, _) => status < 500 && status != 429
    case _: CertificateException => true
    case _ => isPermanent(error.getCause)
  }
}
