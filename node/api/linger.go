package api

import (
	"io"
	"net"
	"net/http"
	"sync/atomic"
	"time"
)

// Closing a socket that has unread data resets the connection, and the client then sees that error instead of the
// response. A connection whose request was rejected early therefore discards the rest before it closes (RFC 9112,
// section 9.6). net/http only pauses for half a second, and not at all for a request with "Connection: close".
const (
	lingerIdle  = time.Second // how long the client may send nothing
	lingerTotal = 10 * time.Second
)

// lingerAfterUnreadBody wraps h so that a connection lingers if h has not read a request's whole body.
func lingerAfterUnreadBody(h http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if c, ok := r.Context().Value(connKey{}).(*limitedConn); ok && r.Body != http.NoBody {
			body := &trackedBody{ReadCloser: r.Body}
			r = r.WithContext(r.Context()) // a copy, because net/http inspects the type of the original's body
			r.Body = body
			defer func() { c.linger.Store(!body.ended.Load() && r.Context().Err() == nil) }()
		}
		h.ServeHTTP(w, r)
	})
}

// trackedBody records whether a request body has been read up to its end or to an error.
type trackedBody struct {
	io.ReadCloser
	ended atomic.Bool
}

func (b *trackedBody) Read(p []byte) (int, error) {
	n, err := b.ReadCloser.Read(p)
	if err != nil {
		b.ended.Store(true)
	}
	return n, err
}

// discardInput reads from c until the client closes it, pauses, or exceeds the time limit.
func discardInput(c net.Conn) {
	buffer := make([]byte, 32<<10)
	for end := time.Now().Add(lingerTotal); time.Now().Before(end); {
		if c.SetReadDeadline(time.Now().Add(lingerIdle)) != nil {
			return
		}
		if _, err := c.Read(buffer); err != nil {
			return
		}
	}
}
