package api

import (
	"fmt"
	"io"
	"net/http"
	"sync/atomic"

	"muster/node/gateway"
)

const (
	bodiesBytes = 256 << 20 // memory budget for all request bodies being read, in bytes
	fairBody    = 64 << 10  // size limit per body once the bodiesBytes budget is exceeded
)

// LimitBodies limits the total memory of the request bodies that are being read. Otherwise a task could send its agent
// a 16 MB body on each of many connections and never finish them.
func LimitBodies(h http.Handler) http.Handler {
	memory := &atomic.Int64{}
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get("Content-Type") != MediaRecordIO { // streams are not buffered
			b := &countedBody{ReadCloser: r.Body, memory: memory}
			defer b.release()
			r.Body = b
		}
		h.ServeHTTP(w, r)
	})
}

// countedBody is a request body whose bytes count against the shared memory budget while it is being read.
type countedBody struct {
	io.ReadCloser
	memory *atomic.Int64 // bytes read from all unfinished bodies
	size   int64
}

func (b *countedBody) Read(p []byte) (int, error) {
	if b.size > fairBody && b.memory.Load() > bodiesBytes {
		return 0, fmt.Errorf("%w: request bodies in progress exceed %d MB", gateway.ErrTooManyCalls, bodiesBytes>>20)
	}
	n, err := b.ReadCloser.Read(p[:min(len(p), fairBody)])
	b.size += int64(n)
	b.memory.Add(int64(n))
	if err != nil {
		b.release()
	}
	return n, err
}

func (b *countedBody) release() {
	b.memory.Add(-b.size)
	b.size = 0
}
