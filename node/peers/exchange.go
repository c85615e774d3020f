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

// connectTime is how long a request waits for a connection, which others may all hold.
const connectTime = 30 * time.Second

var errLate = errors.New("it takes too long")

// Exchange sends a request to a member, which has so long to begin its answer once it is connected, and the time
// that the body takes to it and on to the voters. The answer may take any time: a member that falls silent
// loses its connection.
func Exchange(by http.RoundTripper, r *http.Request, patience time.Duration) (*http.Response, error) {
	patience += 2 * consensus.TransferTime(max(0, r.ContentLength))
	ctx, end := context.WithCancelCause(r.Context())
	late := time.AfterFunc(connectTime, func() { end(errLate) })
	defer late.Stop()
	trace := &httptrace.ClientTrace{GotConn: func(httptrace.GotConnInfo) { late.Reset(patience) }}
	response, err := by.RoundTrip(r.WithContext(httptrace.WithClientTrace(ctx, trace)))
	if err != nil {
		end(nil)
		return nil, err
	}
	response.Body = answer{response.Body, end}
	return response, nil
}

// answer is a body whose exchange ends with it.
type answer struct {
	io.ReadCloser
	end context.CancelCauseFunc
}

func (a answer) Close() error {
	defer a.end(nil)
	return a.ReadCloser.Close()
}
