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

	"muster/isolate/lib/httpheader"
	"muster/node/api/encode"
	"muster/node/feature"
	"muster/node/gateway"
)

const (
	TextPlain   = "text/plain; charset=utf-8"
	gzipFrom    = 1024     // minimum size of a response that is compressed, in bytes
	writeBuffer = 32 << 10 // writes smaller than this many bytes are buffered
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
	out := bufio.NewWriterSize(feature.DeadlineWriter(w), min(size(body), writeBuffer))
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

// WithWriteDeadlines wraps w so that its body is written through Paced.
func WithWriteDeadlines(w http.ResponseWriter) http.ResponseWriter {
	return pacedResponse{w}
}

type pacedResponse struct {
	http.ResponseWriter
}

func (p pacedResponse) Write(b []byte) (int, error) {
	return feature.DeadlineWriter(p.ResponseWriter).Write(b)
}

// WriteEmpty writes a response without a body.
func WriteEmpty(w http.ResponseWriter, code int) {
	w.Header().Set("Content-Length", "0")
	w.WriteHeader(code)
}

// WriteError writes an error response as Mesos does: plain text without a final newline.
func WriteError(w http.ResponseWriter, err error) {
	switch {
	case errors.Is(err, gateway.ErrTooManyCalls):
		w.Header().Set("Retry-After", "1") // with 503, because 429 makes Mesos's C++ library drop its subscription
	case errors.Is(err, errUnknownCaller):
		w.Header().Set("Connection", "close")
	}
	WriteBody(w, feature.Status(err), TextPlain, []byte(err.Error()))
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
			return Errorf(http.StatusForbidden, "Cross-origin requests may not use jsonp.")
		}
		if len(callback) > 128 || !callbackName.MatchString(callback) {
			return Errorf(http.StatusBadRequest, "Failed to parse jsonp: '%s' is not the name of a function.", callback)
		}
		media = "text/javascript"
		body = slices.Concat([][]byte{[]byte(callback + "(")}, body, [][]byte{[]byte(");")})
	}
	w.Header().Add("Vary", "Accept-Encoding")
	if size(body) < gzipFrom || !httpheader.Accepts(r.Header.Values("Accept-Encoding"), "gzip", "*") {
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
