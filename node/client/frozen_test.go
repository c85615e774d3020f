package client

import (
	"errors"
	"io"
	"net/http"
	"testing"
	"testing/synctest"
	"time"
)

// slow is a fake node with a response delay for each path.
type slow map[string]time.Duration

func (s slow) RoundTrip(r *http.Request) (*http.Response, error) {
	select {
	case <-time.After(s[r.URL.Path]):
		return &http.Response{StatusCode: http.StatusOK, Body: http.NoBody}, nil
	case <-r.Context().Done():
		return nil, r.Context().Err()
	}
}

func TestStreamingInputSurvivesStall(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		input, _ := io.Pipe()
		r, err := http.NewRequestWithContext(t.Context(), http.MethodPost, "http://node/call", input)
		if err != nil {
			t.Fatal(err)
		}
		stalled := slow{"/call": time.Hour, "/health": time.Hour}
		response, err := newProbingTransport(stalled, time.Second, nil).RoundTrip(r)
		if err != nil {
			t.Fatal(err)
		}
		response.Body.Close()
	})
}

func TestCallWaitsWhileNodeIsHealthy(t *testing.T) {
	for name, c := range map[string]struct {
		node slow
		took time.Duration
		err  error
	}{
		"a long call":   {slow{"/call": time.Hour}, time.Hour, nil},
		"a frozen node": {slow{"/call": time.Hour, "/health": time.Hour}, 10 * time.Second, ErrFrozen},
	} {
		synctest.Test(t, func(t *testing.T) {
			nodes, err := New(Config{Address: "node", Transport: c.node, Patience: 5 * time.Second})
			if err != nil {
				t.Fatal(err)
			}
			began := time.Now()
			body, err := nodes.Download(t.Context(), "/call")
			if err == nil {
				err = body.Close()
			}
			if took := time.Since(began); took != c.took || !errors.Is(err, c.err) {
				t.Errorf("%s: the call returned %v after %v, want %v after %v", name, err, took, c.err, c.took)
			}
		})
	}
}
