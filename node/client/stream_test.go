package client_test

import (
	"context"
	"errors"
	"io"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"muster/node/client"
	"muster/node/recordio"
	"muster/offers/mesos"
	"muster/offers/mesos/scheduler"
)

// unresponsivePeer is a transport that sends SUBSCRIBED with a heartbeat interval of five seconds, and nothing more.
type unresponsivePeer struct{}

func (unresponsivePeer) RoundTrip(r *http.Request) (*http.Response, error) {
	const event = `{"type":"SUBSCRIBED","subscribed":{"framework_id":{"value":"f"},"heartbeat_interval_seconds":5}}`
	rest, w := io.Pipe()
	context.AfterFunc(r.Context(), func() { w.CloseWithError(r.Context().Err()) })
	return &http.Response{
		StatusCode: http.StatusOK, Request: r, Header: http.Header{"Content-Type": {string(client.JSON)}},
		Body: io.NopCloser(io.MultiReader(strings.NewReader(string(recordio.Append(nil, []byte(event)))), rest)),
	}, nil
}

func TestSessionTimesOutAfterTwoHeartbeatsByDefault(t *testing.T) {
	for configured, want := range map[time.Duration]time.Duration{0: 10 * time.Second, time.Minute: time.Minute} {
		synctest.Test(t, func(t *testing.T) {
			c, err := client.New(client.Config{Address: "http://peer.invalid", Silence: configured, Transport: unresponsivePeer{}})
			if err != nil {
				t.Fatal(err)
			}
			defer c.Close()
			info := &mesos.FrameworkInfo{User: new("u"), Name: new("f")}
			s, err := c.Subscribe(t.Context(), &scheduler.Call_Subscribe{FrameworkInfo: info})
			if err != nil {
				t.Fatal(err)
			}
			defer s.Close()
			if _, err := s.Next(); err != nil {
				t.Fatal(err)
			}
			start := time.Now()
			if _, err := s.Next(); !errors.Is(err, client.ErrSilent) || time.Since(start) != want {
				t.Errorf("got %v after %v, want ErrSilent after %v", err, time.Since(start), want)
			}
		})
	}
}
