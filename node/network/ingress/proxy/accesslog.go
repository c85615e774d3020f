package proxy

import (
	"context"
	"time"

	"muster/node/network/ingress/accesslog"
)

const (
	// statusClientClosed is logged, as in nginx, for a request that ended before it had a response.
	statusClientClosed = 499
	// lastFlushTimeout keeps an unresponsive disk from delaying the exit of the process.
	lastFlushTimeout = 5 * time.Second
)

// startAccessLog starts writing the access logs. The returned function writes the remaining lines.
func (p *Proxy) startAccessLog() (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan struct{})
	go func() {
		defer close(done)
		p.accessLog.Run(ctx)
	}()
	return func() {
		cancel()
		select {
		case <-done:
		case <-time.After(lastFlushTimeout):
			p.log.Warn("timed out writing the last lines of the access log")
		}
	}
}

// logAccess adds a finished exchange to the access log of its service.
func (p *Proxy) logAccess(x *exchange) {
	if x.route.NoAccessLog {
		return
	}
	r := x.request
	entry := accesslog.Entry{
		Client: x.from.hops[0], Method: r.Method, Scheme: x.from.scheme, Host: hostName(r.Host),
		Path: r.URL.EscapedPath(), Protocol: r.Proto, User: x.user, UserAgent: r.UserAgent(),
		Status: x.status, Bytes: x.bytes, Duration: time.Since(x.began),
	}
	if x.wasCanceled() {
		entry.Status = statusClientClosed
		entry.Bytes = 0 // the error page was not sent
	}
	if x.backend != nil {
		entry.Task = x.backend.task
	}
	p.accessLog.Record(x.route.service, &entry)
}
