package peers

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net/http"
	"net/http/httptrace"
	"testing"
	"testing/synctest"
	"time"
)

// member is a fake member with delays for connecting, starting the response and finishing it.
type member struct{ connects, begins, ends time.Duration }

func pass(ctx context.Context, d time.Duration) error {
	select {
	case <-time.After(d):
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

type readFunc func([]byte) (int, error)

func (f readFunc) Read(b []byte) (int, error) { return f(b) }

func (m member) RoundTrip(r *http.Request) (*http.Response, error) {
	ctx := r.Context()
	if err := pass(ctx, m.connects); err != nil {
		return nil, err
	}
	httptrace.ContextClientTrace(ctx).GotConn(httptrace.GotConnInfo{})
	if err := pass(ctx, m.begins); err != nil {
		return nil, err
	}
	return &http.Response{Body: io.NopCloser(readFunc(func([]byte) (int, error) {
		if err := pass(ctx, m.ends); err != nil {
			return 0, err
		}
		return 0, io.EOF
	}))}, nil
}

func TestExchangeTimeoutScalesWithSize(t *testing.T) {
	for name, c := range map[string]struct {
		size int
		member
		want error
	}{
		"a small request times out":             {100, member{begins: 6 * time.Second}, errLate},
		"a large request gets more time":        {1 << 20, member{begins: 4 * time.Minute}, nil},
		"a large request times out eventually":  {1 << 20, member{begins: 5 * time.Minute}, errLate},
		"reading the response has no timeout":   {0, member{ends: time.Hour}, nil},
		"all connections are busy":              {0, member{connects: 20 * time.Second, begins: 4 * time.Second}, nil},
		"all connections are busy for too long": {0, member{connects: time.Minute}, errLate},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				r, err := http.NewRequestWithContext(t.Context(), http.MethodPost, "http://member/", bytes.NewReader(make([]byte, c.size)))
				if err != nil {
					t.Fatal(err)
				}
				response, err := exchange(c.member, r, RequestTimeout)
				if err == nil {
					_, err = io.ReadAll(response.Body)
					err = errors.Join(err, response.Body.Close())
				}
				if !errors.Is(err, c.want) {
					t.Errorf("%v, want %v", err, c.want)
				}
			})
		})
	}
}
