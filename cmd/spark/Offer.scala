package org.apache.spark.scheduler.cluster.muster

import org.json4s._
import org.json4s.JsonDSL._

/** A resource offer. */
private class Offer(json: JValue) {
  val id: JValue = json \ "id"
  val agentId: String = (json \ "agent_id" \ "value").text
  val hostname: String = (json \ "hostname").text

  /** Selects the resources for one executor. */
  def select(settings: Settings): Option[List[JValue]] = for {
    cpus <- take("cpus", settings.cores.toLong, settings.revocable)
    memory <- take("mem", settings.memoryMiB, settings.revocable)
  } yield cpus ++ memory

  /** Takes an amount of a scalar resource, from reservations first. */
  private def take(name: String, amount: Long, revocable: Boolean): Option[List[JValue]] = {
    val candidates = (json \ "resources").children
      .filter(r => (r \ "name").text == name && (r \ "revocable" != JNothing) == revocable)
      .filter(reservations(_).forall(_ \ "labels" == JNothing)) // frameworks label the reservations that they own
      .sortBy(reservations(_).isEmpty)
    val missing = candidates.scanLeft(BigDecimal(amount))(_ - scalar(_))
    Option.when(missing.last <= 0) {
      for ((resource, needed) <- candidates.zip(missing) if needed > 0)
        yield resource.replace(List("scalar", "value"), (needed min scalar(resource)).toDouble)
    }
  }

  private def reservations(resource: JValue): List[JValue] = (resource \ "reservations").children

  private def scalar(resource: JValue): BigDecimal = BigDecimal((resource \ "scalar" \ "value").values.toString)
}
