package image

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync"
	"time"
)

// A layer takes half an hour on a slow line, which may not last as long. So an answer that breaks off is asked for again
// from where it did, for so many times as long as one may stall, and so often in each of these.
const (
	outageStalls = 10
	triesInStall = 12
)

// resuming is the body of an answer that goes on where it broke off. That the parts fit, its digest shows.
type resuming struct {
	wire    *wire
	request *http.Request // its context ends with Close
	end     context.CancelFunc
	size    int64
	read    int64
	resumed int64 // read, when part began

	mu   sync.Mutex
	part io.ReadCloser
}

// resumable sends a request whose answer, if it is a whole file, is resuming.
func (w *wire) resumable(r *http.Request) (*http.Response, error) {
	ctx, end := context.WithCancel(r.Context())
	r = r.WithContext(ctx)
	response, err := w.once(r)
	if err != nil {
		end()
		return nil, err
	}
	b := &resuming{wire: w, request: r, end: end, part: response.Body}
	if r.Method == http.MethodGet && response.StatusCode == http.StatusOK {
		b.size = response.ContentLength
	}
	response.Body = b
	return response, nil
}

func (b *resuming) Read(p []byte) (int, error) {
	for {
		n, err := b.part.Read(p)
		b.read += int64(n)
		// A part that has brought nothing is no way forward.
		if err == nil || err == io.EOF || b.read >= b.size || b.read == b.resumed || !b.resume(err) {
			return n, err
		}
		if n > 0 {
			return n, nil
		}
	}
}

// resume asks for the rest until the registry answers, and says whether it sends that.
func (b *resuming) resume(why error) bool {
	ctx := b.request.Context()
	if ctx.Err() != nil {
		return false
	}
	tell(ctx, fmt.Sprintf("the download from %s broke off, and goes on when that answers again: %v", b.request.URL.Host, why))
	r := b.request.Clone(ctx)
	r.Header.Set("Range", fmt.Sprintf("bytes=%d-", b.read))
	for began := time.Now(); time.Since(began) < outageStalls*b.wire.stall; {
		if response, err := b.wire.once(r); err == nil {
			return b.take(response)
		}
		select {
		case <-ctx.Done():
			return false
		case <-time.After(b.wire.stall / triesInStall):
		}
	}
	return false
}

// take goes on with an answer if it is the rest.
func (b *resuming) take(response *http.Response) bool {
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

// Close may be called while Read waits.
func (b *resuming) Close() error {
	b.mu.Lock()
	defer b.mu.Unlock()
	defer b.end()
	return b.part.Close()
}
