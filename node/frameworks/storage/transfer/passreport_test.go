package transfer

import (
	"context"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"muster/node/frameworks/storage/protection"
	"muster/node/volumes/wire"
)

func TestOnlyTheNodeOfACopyReportsItMissingOrDiverged(t *testing.T) {
	for failing, want := range map[string]bool{wire.Publish: false, wire.Follow: true} {
		synctest.Test(t, func(t *testing.T) {
			serve := func(conn net.Conn) {
				response := wire.Event{Result: &wire.Result{}}
				if must(wire.NewReader(conn).Request()).Operation == failing {
					response = wire.Event{Error: &wire.Error{Missing: true, Outdated: true}}
				}
				if err := wire.NewWriter(conn).Send(response); err != nil {
					t.Error(err)
				}
			}
			reports := make([]protection.PassReport, 1)
			_, err := newLiveWorker(LiveConfig{
				Peer: func(agent string) string { return agent },
				Term: func() uint64 { return 1 },
				Dial: func(context.Context, string) (net.Conn, error) {
					near, far := net.Pipe()
					go serve(far)
					return near, nil
				},
			}).transferPass(t.Context(), &job{}, protection.Pass{Last: time.Now()}, passMode{}, reports)
			if r := reports[0]; err == nil || r.Missing != want || r.Diverged != want {
				t.Errorf("after %s has failed, got the report %+v and the error %v", failing, r, err)
			}
		})
	}
}
