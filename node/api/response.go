package api

import (
	"bufio"
	"bytes"
	"compress/gzip"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"regexp"
	"slices"
	"strconv"
	"time"

	"muster/node/api/encode"
	"muster/node/gateway"
)

const (
	TextPlain   = "text/plain; charset=utf-8"
	gzipFrom    = 1024             // bytes from which a response is worth compressing
	writeChunk  = 64 << 10         // bytes of a response
	writeBuffer = 32 << 10         // for pieces smaller than this
	streamWrite = 30 * time.Second // for one chunk or record to a client, which may be slow
)

// WriteBody answers with a body of known length: some clients take a response
// without one for a stream. A client that takes no chunk in time loses its connection.
// What is kept of whole states may be gone once this has returned: HTTP/1 has copied it by
// then, where HTTP/2 might not.
func WriteBody(w http.ResponseWriter, code int, media string, body ...[]byte) {
	w.Header().Set("Content-Type", media)
	w.Header().Set("Content-Length", strconv.Itoa(size(body)))
	w.WriteHeader(code)
	out := bufio.NewWriterSize(Paced(w), min(size(body), writeBuffer))
	if writeAll(out, body) == nil {
		_ = out.Flush() // the client may have gone
	}
}

func size(chunks [][]byte) (n int) {
	for _, c := range chunks {
		n += len(c)
	}
	return n
}

func writeAll(w io.Writer, chunks [][]byte) error {
	for _, c := range chunks {
		if _, err := w.Write(c); err != nil {
			return err
		}
	}
	return nil
}

// Paced returns a writer of w's body by which a slow client loses its connection,
// and one that reads on does not, however long the body is.
func Paced(w http.ResponseWriter) io.Writer { return pacedWriter{w, http.NewResponseController(w)} }

// PacedResponse is w with a body that is written so.
func PacedResponse(w http.ResponseWriter) http.ResponseWriter {
	return pacedResponse{w, pacedWriter{w, http.NewResponseController(w)}}
}

type pacedResponse struct {
	http.ResponseWriter
	pacedWriter
}

func (p pacedResponse) Write(b []byte) (int, error) { return p.pacedWriter.Write(b) }

// pacedWriter writes chunk by chunk, each within a bounded time.
type pacedWriter struct {
	w  io.Writer
	rc *http.ResponseController
}

func (p pacedWriter) Write(b []byte) (n int, err error) {
	for err == nil && n < len(b) {
		if err = p.deadline(); err != nil {
			break
		}
		var m int
		m, err = p.w.Write(b[n:min(len(b), n+writeChunk)])
		n += m
	}
	return n, err
}

// deadline gives the next write its time. A writer without deadlines has none to miss.
func (p pacedWriter) deadline() error {
	if err := p.rc.SetWriteDeadline(time.Now().Add(streamWrite)); !errors.Is(err, http.ErrNotSupported) {
		return err
	}
	return nil
}

// WriteEmpty answers without a body.
func WriteEmpty(w http.ResponseWriter, code int) {
	w.Header().Set("Content-Length", "0")
	w.WriteHeader(code)
}

// WriteError answers a request that failed.
func WriteError(w http.ResponseWriter, err error) {
	code := http.StatusInternalServerError
	var r *refusal
	switch {
	case errors.As(err, &r):
		code = r.code
	case errors.Is(err, gateway.ErrNoLeader), errors.Is(err, gateway.ErrLeaderLost), errors.Is(err, gateway.ErrStopping):
		code = http.StatusServiceUnavailable
	case errors.Is(err, gateway.ErrTooManyCalls): // not 429: to Mesos's C++ library that ends a subscription
		w.Header().Set("Retry-After", "1")
		code = http.StatusServiceUnavailable
	case errors.Is(err, errUntold):
		w.Header().Set("Connection", "close")
		code = http.StatusServiceUnavailable
	}
	WriteBody(w, code, TextPlain, []byte(err.Error()))
}

// WriteValue answers with v.
func WriteValue(w http.ResponseWriter, r *http.Request, v any) error {
	body, err := json.Marshal(v)
	if err != nil {
		return fmt.Errorf("encode response: %w", err)
	}
	return WriteJSON(w, r, body)
}

// WriteJSON answers with JSON, as JSONP where the client asks for it, and
// compressed where it takes that.
func WriteJSON(w http.ResponseWriter, r *http.Request, body ...[]byte) error {
	media := MediaJSON
	if callback := r.URL.Query().Get("jsonp"); callback != "" {
		if r.Header.Get("Sec-Fetch-Site") == "cross-site" { // an operator's browser says it where nodes are on loopback, or use TLS
			return Refuse(http.StatusForbidden, "Web pages of other sites may not read this by jsonp.")
		}
		if len(callback) > 128 || !callbackName.MatchString(callback) {
			return Refuse(http.StatusBadRequest, "Failed to parse jsonp: '%s' is not the name of a function.", callback)
		}
		media = "text/javascript"
		body = slices.Concat([][]byte{[]byte(callback + "(")}, body, [][]byte{[]byte(");")})
	}
	w.Header().Add("Vary", "Accept-Encoding")
	if size(body) < gzipFrom || !accepts(r.Header.Values("Accept-Encoding"), "gzip", "*") {
		WriteBody(w, http.StatusOK, media, body...)
		return nil
	}
	var packed bytes.Buffer
	z, _ := gzip.NewWriterLevel(&packed, gzip.BestSpeed) // the level is one that there is
	_ = writeAll(z, body)                                // to memory
	_ = z.Close()
	w.Header().Set("Content-Encoding", "gzip")
	WriteBody(w, http.StatusOK, media, packed.Bytes())
	return nil
}

// WriteObject is WriteEncoded with what fill writes.
func WriteObject(w http.ResponseWriter, r *http.Request, fill func(*encode.Writer)) error {
	var out encode.Writer
	fill(&out)
	return WriteJSON(w, r, out.Chunks()...)
}

var callbackName = regexp.MustCompile(`^[A-Za-z_$][\w.$]*$`)
