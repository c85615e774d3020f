package api

import (
	"compress/gzip"
	"net/http"
	"strconv"
	"strings"
	"sync"

	"muster/isolate/lib/httpheader"
	"muster/offers/registry/gate"
)

// compressors holds idle gzip writers, each of which takes about a megabyte to create.
var compressors = sync.Pool{New: func() any {
	z, _ := gzip.NewWriterLevel(nil, gzip.BestSpeed) // cannot fail: the compression level is valid
	return z
}}

// Compress wraps h so that its large JSON and protobuf responses are compressed for the clients that accept gzip.
//
// Mesos's clients treat a v1 response without a Content-Length as a stream, and Go drops that header when it
// decompresses. So only the CLI gets compressed v1 responses, and no client gets a compressed v1 stream.
func Compress(h http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		isV1 := strings.Contains(r.URL.Path, "/api/v1")
		isCLI := r.Header.Get(gate.Header) != ""
		accepts := httpheader.Accepts(r.Header.Values("Accept-Encoding"), "gzip", "*")
		if !accepts || r.Method == http.MethodHead || (isV1 && !isCLI) {
			h.ServeHTTP(w, r)
			return
		}

		c := &compressingResponse{ResponseWriter: w, needsLength: isV1}
		h.ServeHTTP(c, r)
		if c.z != nil { // not deferred, so that an aborted response does not look complete
			_ = c.z.Close() // the client may have disconnected
			c.z.Reset(nil)
			compressors.Put(c.z)
		}
	})
}

// compressingResponse decides whether to compress when the response begins. It never delays the header.
type compressingResponse struct {
	http.ResponseWriter
	needsLength bool // a response without a Content-Length is a stream
	begun       bool
	z           *gzip.Writer // nil unless the response is compressed
}

func (c *compressingResponse) WriteHeader(status int) {
	if status >= http.StatusOK {
		c.begin(status == http.StatusOK)
	}
	c.ResponseWriter.WriteHeader(status)
}

func (c *compressingResponse) Write(b []byte) (int, error) {
	c.begin(len(b) >= gzipFrom)
	if c.z != nil {
		return c.z.Write(b)
	}
	return c.ResponseWriter.Write(b)
}

// FlushError implements http.ResponseController's Flush.
func (c *compressingResponse) FlushError() error {
	c.begin(false)
	if c.z != nil {
		if err := c.z.Flush(); err != nil {
			return err
		}
	}
	return http.NewResponseController(c.ResponseWriter).Flush()
}

func (c *compressingResponse) Unwrap() http.ResponseWriter { return c.ResponseWriter }

func (c *compressingResponse) begin(mayCompress bool) {
	if c.begun {
		return
	}
	c.begun = true
	if !mayCompress || !c.isCompressible() {
		return
	}

	h := c.Header()
	h.Del("Content-Length")
	h.Set("Content-Encoding", "gzip")
	h.Add("Vary", "Accept-Encoding")
	c.z = compressors.Get().(*gzip.Writer)
	c.z.Reset(c.ResponseWriter)
}

func (c *compressingResponse) isCompressible() bool {
	h := c.Header()
	media, _, _ := strings.Cut(h.Get("Content-Type"), ";")
	isFile := h.Get("Accept-Ranges") != "" // its ranges refer to the uncompressed bytes
	if (media != MediaJSON && media != MediaProtobuf) || h.Get("Content-Encoding") != "" || isFile {
		return false
	}
	length, err := strconv.Atoi(h.Get("Content-Length"))
	if err != nil {
		return !c.needsLength
	}
	return length >= gzipFrom
}
