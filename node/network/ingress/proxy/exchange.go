package proxy

import (
	"bufio"
	"net"
	"net/http"
	"time"
)

// exchange is a request that has matched a route, and its response. Everything that responds to the request writes
// through it, so that it knows the result.
type exchange struct {
	http.ResponseWriter
	request *http.Request // as the client has sent it
	route   *pool
	from    origin
	began   time.Time

	user       string     // empty unless the route has authenticated the client
	preference preference // selects the backend
	backend    *backend   // the last one that was tried, or nil

	status   int       // 0 until the response header is written
	answered time.Time // when the response header was written
	bytes    int64     // of the response body
	canceled bool      // the client had left when the response header was written
}

// WriteHeader implements http.ResponseWriter.
func (x *exchange) WriteHeader(status int) {
	if x.status == 0 && status >= http.StatusOK {
		x.setStatus(status)
		x.setStickyCookie()
	}
	x.ResponseWriter.WriteHeader(status)
}

func (x *exchange) setStatus(status int) {
	x.status = status
	x.answered = time.Now()
	x.canceled = x.request.Context().Err() != nil
}

// wasCanceled reports whether the client left before the response. The status is then that of an error page, or 0.
func (x *exchange) wasCanceled() bool { return x.status == 0 || x.canceled }

// Write implements http.ResponseWriter.
func (x *exchange) Write(p []byte) (int, error) {
	if x.status == 0 {
		x.WriteHeader(http.StatusOK)
	}
	n, err := x.ResponseWriter.Write(p)
	x.bytes += int64(n)
	return n, err
}

// Hijack takes over the connection of a protocol upgrade, whose response is written directly to the connection.
func (x *exchange) Hijack() (net.Conn, *bufio.ReadWriter, error) {
	conn, buffered, err := http.NewResponseController(x.ResponseWriter).Hijack()
	if err == nil {
		x.setStatus(http.StatusSwitchingProtocols)
	}
	return conn, buffered, err
}

// Unwrap lets an http.ResponseController reach the server's writer.
func (x *exchange) Unwrap() http.ResponseWriter { return x.ResponseWriter }

// record is called when an exchange has ended, even if its response was aborted.
func (p *Proxy) record(x *exchange) {
	p.logAccess(x)
	p.counter.count(x)
}
