package org.apache.spark.scheduler.cluster.muster

import java.io.{FileInputStream, InputStream, IOException}
import java.net.URI
import java.net.http.{HttpClient, HttpRequest, HttpResponse}
import java.nio.charset.StandardCharsets.UTF_8
import java.security.KeyStore
import java.security.cert.CertificateFactory
import java.time.Duration
import java.util.Base64
import java.util.concurrent.{ExecutionException, TimeoutException, TimeUnit}
import javax.net.ssl.{SSLContext, TrustManagerFactory}

import scala.jdk.CollectionConverters._
import scala.util.Using

import org.json4s.{JBool, JValue}
import org.json4s.jackson.JsonMethods.{compact, parse}

/**
 * Sends HTTP requests to nodes, without retries. Failed requests throw IOException.
 *
 * Credentials come from the same environment variables as the CLI's. They are not Spark settings, because the driver
 * sends its settings to every executor.
 */
private class Client(environment: Map[String, String]) {
  import Client._

  private val variables = environment.filter { case (_, value) => value.nonEmpty }
  private val token = variables.get("MUSTER_TOKEN")
  private val tls = variables.get("MUSTER_CA").map(loadCA)
  private val authorization = token.map("Bearer " + _.trim).orElse(variables.get("MUSTER_PRINCIPAL").map { principal =>
    val pair = principal + ":" + variables.getOrElse("MUSTER_SECRET", "")
    "Basic " + Base64.getEncoder.encodeToString(pair.getBytes(UTF_8))
  })
  private val http = {
    val builder = HttpClient.newBuilder().version(HttpClient.Version.HTTP_1_1).connectTimeout(ConnectTimeout)
    tls.fold(builder)(builder.sslContext).build()
  }

  /** Reports whether a request to the node would send a token over the network unencrypted. */
  def exposesToken(node: Node): Boolean = token.isDefined && tls.isEmpty && !node.isLoopback

  /**
   * Returns the members known to the node that this client can use. Credentials go only to members of the quorum,
   * because a stolen worker could keep them.
   */
  def listNodes(node: Node): Seq[Node] =
    (parse(exchange(request(node, "/muster/v1/nodes"))) \ "nodes").children
      .filter(_ \ "self" != JBool.True)
      .filter(member => authorization.isEmpty || Set("leader", "voter", "standby")((member \ "role").text))
      .flatMap(member => Node.parse((member \ "api").text))
      .filterNot(other => other.isLoopback && !node.isLoopback || exposesToken(other))

  /** Sends a SUBSCRIBE call, and returns the stream ID and the event stream. */
  def subscribe(node: Node, call: JValue): (String, InputStream) = {
    val response = send(post(node, call), HttpResponse.BodyHandlers.ofInputStream())
    if (response.statusCode != 200) {
      val message = Using.resource(response.body)(_.readNBytes(MaxErrorBytes))
      throw StatusException(response.statusCode, new String(message, UTF_8))
    }
    (response.headers.firstValue(StreamIdHeader).orElse(""), response.body)
  }

  /** Sends any other scheduler call. */
  def call(node: Node, streamId: String, call: JValue): Unit =
    exchange(post(node, call).header(StreamIdHeader, streamId))

  private def request(node: Node, path: String): HttpRequest.Builder = {
    val scheme = if (tls.isDefined) "https" else "http"
    val builder = HttpRequest.newBuilder(new URI(s"$scheme://$node$path")).header("Accept", "application/json")
    authorization.fold(builder)(builder.header("Authorization", _))
  }

  private def post(node: Node, call: JValue): HttpRequest.Builder = request(node, "/api/v1/scheduler")
    .header("Content-Type", "application/json")
    .POST(HttpRequest.BodyPublishers.ofString(compact(call)))

  private def exchange(request: HttpRequest.Builder): String = {
    val response = send(request, HttpResponse.BodyHandlers.ofString())
    if (response.statusCode / 100 != 2) throw StatusException(response.statusCode, response.body)
    response.body
  }

  // HttpRequest's own timeout does not cover the body of a response.
  private def send[T](request: HttpRequest.Builder, handler: HttpResponse.BodyHandler[T]): HttpResponse[T] = {
    val response = http.sendAsync(request.build(), handler)
    try response.get(RequestTimeout.toSeconds, TimeUnit.SECONDS)
    catch {
      case e: ExecutionException => throw e.getCause
      case _: TimeoutException =>
        response.cancel(true)
        throw new IOException(s"no response within ${RequestTimeout.toSeconds} seconds")
    }
  }
}

private object Client {
  private val StreamIdHeader = "Mesos-Stream-Id"
  private val MaxErrorBytes = 4096
  private val ConnectTimeout = Duration.ofSeconds(5)
  private val RequestTimeout = Duration.ofSeconds(15)

  /** Returns a TLS context that trusts only the certificates in a PEM file. */
  private def loadCA(path: String): SSLContext = {
    val certificates = Using(new FileInputStream(path))(CertificateFactory.getInstance("X.509").generateCertificates)
      .fold(e => Settings.reject("MUSTER_CA", path, e.getMessage), _.asScala.toSeq)
    if (certificates.isEmpty) Settings.reject("MUSTER_CA", path, "the file contains no certificates")
    val store = KeyStore.getInstance(KeyStore.getDefaultType)
    store.load(null, null)
    for ((certificate, i) <- certificates.zipWithIndex) store.setCertificateEntry(s"ca-$i", certificate)
    val trust = TrustManagerFactory.getInstance(TrustManagerFactory.getDefaultAlgorithm)
    trust.init(store)
    val context = SSLContext.getInstance("TLS")
    context.init(null, trust.getTrustManagers, null)
    context
  }
}

/** An unsuccessful HTTP response. */
private case class StatusException(status: Int, body: String) extends IOException(s"HTTP $status: ${body.trim}") {
  override def toString: String = getMessage
}
