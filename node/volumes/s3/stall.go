package s3

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"time"
)

// stallTimeout is how long a request may make no progress.
const stallTimeout = 2 * time.Minute

// stallGuard cancels requests that make no progress.
type stallGuard struct{ next http.RoundTripper }

func (g stallGuard) RoundTrip(r *http.Request) (*http.Response, error) {
	ctx, cancel := context.WithCancelCause(r.Context())
	stalled := time.AfterFunc(stallTimeout, func() { cancel(fmt.Errorf("no progress for %v", stallTimeout)) })
	release := func() { stalled.Stop(); cancel(nil) }
	if r = r.WithContext(ctx); r.ContentLength > 0 {
		r.Body, r.GetBody = watched{r.Body, stalled, func() {}}, nil
	}
	response, err := g.next.RoundTrip(r)
	if err != nil {
		release()
		return nil, err
	}
	response.Body = watched{response.Body, stalled, release}
	return response, nil
}

// watched is a body that postpones the stall timer with each read.
type watched struct {
	io.ReadCloser
	stalled *time.Timer
	onClose func()
}

func (w watched) Read(p []byte) (int, error) {
	w.stalled.Reset(stallTimeout)
	return w.ReadCloser.Read(p)
}

func (w watched) Close() error {
	defer w.onClose()
	return w.ReadCloser.Close()
}
