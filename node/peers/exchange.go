package peers

import (
	"context"
	"errors"
	"io"
	"net/http"
	"net/http/httptrace"
	"time"

	"muster/consensus"
)

// connectTime is how long a request waits for a connection. All connections to the member may be in use.
const connectTime = 30 * time.Second

var errLate = errors.New("request timed out")

// exchange sends an HTTP request to a member. Once connected, the member must begin its response within timeout. The
// timeout is extended by the time needed to transfer and replicate the request body.
//
// Reading the response has no timeout, because the mesh closes the connection to an unresponsive member.
func exchange(by http.RoundTripper, r *http.Request, timeout time.Duration) (*http.Response, error) {
	timeout += 2 * consensus.TransferTime(max(0, r.ContentLength))
	ctx, end := context.WithCancelCause(r.Context())
	late := time.AfterFunc(connectTime, func() { end(errLate) })
	defer late.Stop()
	trace := &httptrace.ClientTrace{GotConn: func(httptrace.GotConnInfo) { late.Reset(timeout) }}
	response, err := by.RoundTrip(r.WithContext(httptrace.WithClientTrace(ctx, trace)))
	if err != nil {
		end(nil)
		return nil, err
	}
	response.Body = cancelOnClose{response.Body, end}
	return response, nil
}

// cancelOnClose is a response body that cancels its request's context when it is closed.
type cancelOnClose struct {
	io.ReadCloser
	end context.CancelCauseFunc
}

func (a cancelOnClose) Close() error {
	defer a.end(nil)
	return a.ReadCloser.Close()
}
