package image

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync"
	"time"
)

// Downloading a layer can take half an hour on a slow link, and the connection may break in that time. An interrupted
// download is therefore resumed with a Range request. The retries are timed in multiples of the stall timeout:
// triesInStall attempts are made per timeout, for up to outageStalls timeouts.
const (
	outageStalls = 10
	triesInStall = 12
)

// resumingBody is a response body that resumes after a broken connection. The layer's digest verifies that the pieces
// fit together.
type resumingBody struct {
	transport *registryTransport
	request   *http.Request // the original request; Close cancels its context
	cancel    context.CancelFunc
	size      int64
	read      int64
	resumed   int64 // number of bytes that had been read when the download was last resumed

	mu   sync.Mutex
	part io.ReadCloser
}

// sendResumable sends a request. If the response is a complete file, its body resumes after a broken connection.
func (w *registryTransport) sendResumable(r *http.Request) (*http.Response, error) {
	ctx, end := context.WithCancel(r.Context())
	r = r.Clone(ctx)
	rest := requestedRange(r)
	offset := rest.first
	if offset > 0 {
		r.Header.Set("Range", rest.String())
	}
	response, err := w.sendOnce(r)
	if err == nil && offset > 0 && response.StatusCode == http.StatusRequestedRangeNotSatisfiable {
		response.Body.Close()
		r = r.Clone(ctx)
		r.Header.Del("Range")
		response, err = w.sendOnce(r)
	}
	if err != nil {
		end()
		return nil, err
	}
	b := &resumingBody{transport: w, request: r, cancel: end, part: response.Body}
	if r.Method == http.MethodGet && response.StatusCode == http.StatusOK {
		b.size = response.ContentLength
	}
	response.Body = b
	switch {
	case offset == 0:
	case response.StatusCode == http.StatusPartialContent:
		b.read, b.resumed, b.size = offset, offset, offset+response.ContentLength
		response.StatusCode = http.StatusOK // go-containerregistry accepts no other status
	case response.StatusCode == http.StatusOK: // the registry ignores ranges
		if _, err := io.CopyN(io.Discard, b, offset); err != nil {
			return nil, errors.Join(err, b.Close())
		}
	}
	return response, nil
}

// byteRange is an inclusive range. It always has an end, because some registries reject open ranges.
type byteRange struct{ first, last int64 }

func (r byteRange) String() string { return fmt.Sprintf("bytes=%d-%d", r.first, r.last) }

type rangeKey struct{}

// withRange returns a context in which the body of a blob is only its last part. go-containerregistry, which handles
// authentication and redirects, has no way to request a range. It reports a wrong digest at the end of such a body.
func withRange(ctx context.Context, rest byteRange) context.Context {
	return context.WithValue(ctx, rangeKey{}, rest)
}

// requestedRange returns the range in r's context if r requests a blob, possibly after redirects.
func requestedRange(r *http.Request) byteRange {
	rest, _ := r.Context().Value(rangeKey{}).(byteRange)
	for r.Response != nil && r.Response.Request != nil {
		r = r.Response.Request
	}
	if !strings.Contains(r.URL.Path, "/blobs/sha256:") {
		return byteRange{}
	}
	return rest
}

func (b *resumingBody) Read(p []byte) (int, error) {
	for {
		n, err := b.part.Read(p)
		b.read += int64(n)
		// Do not resume again if the last attempt made no progress.
		if err == nil || err == io.EOF || b.read >= b.size || b.read == b.resumed || !b.resume(err) {
			return n, err
		}
		if n > 0 {
			return n, nil
		}
	}
}

// resume requests the rest of the body, retrying until the registry responds. It reports whether the download can
// continue.
func (b *resumingBody) resume(why error) bool {
	ctx := b.request.Context()
	if ctx.Err() != nil {
		return false
	}
	notifyProgress(ctx, fmt.Sprintf("the download from %s was interrupted and will resume when the server responds: %v", b.request.URL.Host, why))
	r := b.request.Clone(ctx)
	r.Header.Set("Range", byteRange{b.read, b.size - 1}.String())
	for began := time.Now(); time.Since(began) < outageStalls*b.transport.stall; {
		if response, err := b.transport.sendOnce(r); err == nil {
			return b.continueWith(response)
		}
		select {
		case <-ctx.Done():
			return false
		case <-time.After(b.transport.stall / triesInStall):
		}
	}
	return false
}

// continueWith makes further reads come from a new response, provided that the response contains exactly the remaining
// bytes.
func (b *resumingBody) continueWith(response *http.Response) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	rest := strings.HasPrefix(response.Header.Get("Content-Range"), fmt.Sprintf("bytes %d-%d/", b.read, b.size-1))
	if response.StatusCode != http.StatusPartialContent || !rest || b.request.Context().Err() != nil {
		response.Body.Close()
		return false
	}
	b.part.Close()
	b.part, b.resumed = response.Body, b.read
	return true
}

// Close may be called concurrently with Read.
func (b *resumingBody) Close() error {
	b.mu.Lock()
	defer b.mu.Unlock()
	defer b.cancel()
	return b.part.Close()
}
