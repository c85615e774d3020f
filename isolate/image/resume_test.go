package image

import (
	"bytes"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"
	"time"
)

// breaking is a ResponseWriter that aborts the connection after a given number of bytes.
type breaking struct {
	http.ResponseWriter
	left int
}

func (b *breaking) Write(p []byte) (int, error) {
	n, err := b.ResponseWriter.Write(p[:min(len(p), b.left)])
	if b.left -= n; n < len(p) {
		_ = http.NewResponseController(b.ResponseWriter).Flush() // the client may have disconnected
		panic(http.ErrAbortHandler)
	}
	return n, err
}

func TestInterruptedDownloadResumes(t *testing.T) {
	layer := bytes.Repeat([]byte("0123456789abc"), 10_000)
	for name, c := range map[string]struct {
		ranges bool
		asked  int32
		err    error
	}{
		// The layer arrives in five parts, with failed attempts in between.
		"registry supports range requests":         {true, 9, nil},
		"registry does not support range requests": {false, 3, io.ErrUnexpectedEOF},
	} {
		t.Run(name, func(t *testing.T) {
			var asked atomic.Int32
			server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				if asked.Add(1)%2 == 0 {
					panic(http.ErrAbortHandler)
				}
				if !c.ranges {
					r.Header.Del("Range")
				}
				http.ServeContent(&breaking{w, 30_000}, r, "layer", time.Time{}, bytes.NewReader(layer))
			}))
			defer server.Close()
			w := newRegistryTransport(nil, 3*time.Second)
			defer w.close()
			response, err := (&http.Client{Transport: w}).Get(server.URL)
			if err != nil {
				t.Fatal(err)
			}
			defer response.Body.Close()
			got, err := io.ReadAll(response.Body)
			if !errors.Is(err, c.err) || err == nil && !bytes.Equal(got, layer) || asked.Load() != c.asked {
				t.Errorf("read %d of %d bytes in %d requests with error %v, want %d requests and error %v",
					len(got), len(layer), asked.Load(), err, c.asked, c.err)
			}
		})
	}
}
