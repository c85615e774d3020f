package client_test

import (
	"context"
	"errors"
	"io"
	"net/http"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/protobuf/proto"

	"muster/node/client"
	"muster/node/recordio"
	"muster/offers/mesos/scheduler"
)

// slowNode is a transport that delays the response header of a subscription, and then its SUBSCRIBED event.
type slowNode struct {
	header, event time.Duration
	tornDown      string // the ID in the TEARDOWN call
}

func (n *slowNode) RoundTrip(r *http.Request) (*http.Response, error) {
	var call scheduler.Call
	if err := read(r, &call); err != nil {
		return nil, err
	}
	if call.GetType() == scheduler.Call_TEARDOWN {
		n.tornDown = call.GetFrameworkId().GetValue()
		return &http.Response{StatusCode: http.StatusAccepted, Body: http.NoBody}, nil
	}
	wait := func(d time.Duration) error {
		select {
		case <-time.After(d):
		case <-r.Context().Done():
		}
		return r.Context().Err()
	}
	if err := wait(n.header); err != nil {
		return nil, err
	}
	body, stream := io.Pipe()
	context.AfterFunc(r.Context(), func() { stream.Close() })
	go func() {
		if event, err := proto.Marshal(subscribed()); err == nil && wait(n.event) == nil {
			_ = recordio.NewWriter(stream).Write(event) // the framework may have disconnected
		}
	}()
	header := http.Header{"Content-Type": {string(client.Protobuf)}}
	return &http.Response{StatusCode: http.StatusOK, Header: header, Body: body}, nil
}

func TestRunTearsDownWhenCanceledWhileSubscribing(t *testing.T) {
	const s = time.Second
	for name, c := range map[string]struct {
		node         slowNode
		teardown     bool
		cancel, took time.Duration
		want         string
	}{
		"before the header": {slowNode{header: 2 * s}, true, s, 2 * s, "f-0"},
		"before the event":  {slowNode{event: 2 * s}, true, s, 2 * s, "f-0"},
		"no header":         {slowNode{header: time.Hour}, true, s, 3 * s, ""},
		"no event":          {slowNode{event: time.Hour}, true, s, 3 * s, ""},
		"before the call":   {slowNode{header: s}, true, 0, 0, ""},
		"without Teardown":  {slowNode{header: 2 * s}, false, s, s, ""},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				node, err := client.New(client.Config{Address: "node", Transport: &c.node})
				if err != nil {
					t.Fatal(err)
				}
				ctx, cancel := context.WithTimeout(t.Context(), c.cancel)
				defer cancel()
				began := time.Now()
				err = client.Run(ctx, client.Framework{Info: info(), Handle: launcher, Teardown: c.teardown}, node)
				took := time.Since(began)
				if !errors.Is(err, context.DeadlineExceeded) || took != c.took || c.node.tornDown != c.want {
					t.Errorf("tore down %q and returned %v after %v, want %q after %v",
						c.node.tornDown, err, took, c.want, c.took)
				}
			})
		})
	}
}
