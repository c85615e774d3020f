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
	gzipFrom    = 1024             // minimum size of a response that is compressed, in bytes
	writeChunk  = 64 << 10         // number of bytes after which the write deadline is renewed
	writeBuffer = 32 << 10         // writes smaller than this many bytes are buffered
	streamWrite = 30 * time.Second // timeout for writing one chunk or record
)

// WriteBody writes a response with a Content-Length header, because some clients treat a response without one as a
// stream. A client that reads too slowly is disconnected.
//
// The caller may unmap the body's memory once WriteBody returns. This is safe with HTTP/1, which has copied the data by
// then, but might not be safe with HTTP/2.
func WriteBody(w http.ResponseWriter, code int, media string, body ...[]byte) {
	w.Header().Set("Content-Type", media)
	w.Header().Set("Content-Length", strconv.Itoa(size(body)))
	w.WriteHeader(code)
	out := bufio.NewWriterSize(Paced(w), min(size(body), writeBuffer))
	if writeAll(out, body) == nil {
		_ = out.Flush() // the client may have disconnected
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

// Paced returns a writer for w's body that sets a deadline per chunk. A stalled client is disconnected, while one that
// keeps reading can receive a body of any size.
func Paced(w http.ResponseWriter) io.Writer { return pacedWriter{w, http.NewResponseController(w)} }

// PacedResponse wraps w so that its body is written through Paced.
func PacedResponse(w http.ResponseWriter) http.ResponseWriter {
	return pacedResponse{w, pacedWriter{w, http.NewResponseController(w)}}
}

type pacedResponse struct {
	http.ResponseWriter
	pacedWriter
}

func (p pacedResponse) Write(b []byte) (int, error) { return p.pacedWriter.Write(b) }

// pacedWriter writes in chunks, each with its own deadline.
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

// deadline sets the deadline for the next write. It is not an error if the writer does not support deadlines.
func (p pacedWriter) deadline() error {
	if err := p.rc.SetWriteDeadline(time.Now().Add(streamWrite)); !errors.Is(err, http.ErrNotSupported) {
		return err
	}
	return nil
}

// WriteEmpty writes a response without a body.
func WriteEmpty(w http.ResponseWriter, code int) {
	w.Header().Set("Content-Length", "0")
	w.WriteHeader(code)
}

// WriteError writes the error response for a failed request.
func WriteError(w http.ResponseWriter, err error) {
	code := http.StatusInternalServerError
	var r *httpError
	switch {
	case errors.As(err, &r):
		code = r.code
	case errors.Is(err, gateway.ErrNoLeader), errors.Is(err, gateway.ErrLeaderLost), errors.Is(err, gateway.ErrStopping):
		code = http.StatusServiceUnavailable
	case errors.Is(err, gateway.ErrTooManyCalls):
		// Respond with 503, because 429 makes Mesos's C++ library drop its subscription.
		w.Header().Set("Retry-After", "1")
		code = http.StatusServiceUnavailable
	case errors.Is(err, errUnknownCaller):
		w.Header().Set("Connection", "close")
		code = http.StatusServiceUnavailable
	}
	WriteBody(w, code, TextPlain, []byte(err.Error()))
}

// WriteValue writes v as a JSON response.
func WriteValue(w http.ResponseWriter, r *http.Request, v any) error {
	body, err := json.Marshal(v)
	if err != nil {
		return fmt.Errorf("encode response: %w", err)
	}
	return WriteJSON(w, r, body)
}

// WriteJSON writes a JSON response. It uses JSONP if the client requests it, and gzip if the client accepts it.
func WriteJSON(w http.ResponseWriter, r *http.Request, body ...[]byte) error {
	media := MediaJSON
	if callback := r.URL.Query().Get("jsonp"); callback != "" {
		// Browsers send Sec-Fetch-Site only to loopback and HTTPS addresses. Elsewhere they enforce this policy.
		w.Header().Set("Cross-Origin-Resource-Policy", "same-origin")
		if site := r.Header.Get("Sec-Fetch-Site"); site == "cross-site" || site == "same-site" {
			return Refuse(http.StatusForbidden, "Cross-origin requests may not use jsonp.")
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
	z, _ := gzip.NewWriterLevel(&packed, gzip.BestSpeed) // cannot fail: the compression level is valid
	_ = writeAll(z, body)                                // writing to memory cannot fail
	_ = z.Close()
	w.Header().Set("Content-Encoding", "gzip")
	WriteBody(w, http.StatusOK, media, packed.Bytes())
	return nil
}

// WriteObject calls WriteJSON with the JSON that fill writes.
func WriteObject(w http.ResponseWriter, r *http.Request, fill func(*encode.Writer)) error {
	var out encode.Writer
	fill(&out)
	return WriteJSON(w, r, out.Chunks()...)
}

var callbackName = regexp.MustCompile(`^[A-Za-z_$][\w.$]*$`)
