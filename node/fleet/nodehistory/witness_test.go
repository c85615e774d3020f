package nodehistory

import (
	"bytes"
	"context"
	"fmt"
	"log/slog"
	"net/http/httptest"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"muster/node/feature"
	"muster/node/feature/featuretest"
	"muster/offers/registry"
)

// cluster has one voter that is also each leader. It must be used in a synctest bubble.
type cluster struct {
	*Feature
	t     *testing.T
	log   *featuretest.Log
	nodes map[string]Observation
	term  uint64
}

func newCluster(t *testing.T, peers ...string) *cluster {
	c := &cluster{t: t, log: featuretest.NewLog(), nodes: map[string]Observation{}, term: 1}
	for _, peer := range peers {
		c.log.State.PutMember(&registry.AdmitMember{PeerId: &peer, Name: new("name-" + peer)})
		c.nodes[peer] = Observation{Alive: true, Started: time.Now().Add(-time.Millisecond)}
	}
	c.Feature = New(Config{
		Terms: featuretest.Leading(t, c.log), Client: c, Log: slog.Default(),
		Observe:    func(peer string) Observation { return c.nodes[peer] },
		Leadership: func() (uint64, bool) { return c.term, true },
		Down: func() map[string]Observation {
			down := map[string]Observation{}
			for peer, o := range c.nodes {
				if !o.Alive {
					down[peer] = o
				}
			}
			return down
		},
	})
	c.observe()
	return c
}

func (c *cluster) Send(_ context.Context, r feature.Request, body []byte) ([]byte, error) {
	w, request := httptest.NewRecorder(), httptest.NewRequest(r.Method, r.Path, bytes.NewReader(body))
	feature.NewMux(c.Routes()...).ServeHTTP(w, feature.WithSender(request, feature.Sender{Peer: "voter"}))
	return w.Body.Bytes(), nil
}

func (c *cluster) observe() {
	ctx := c.t.Context()
	known, err := c.table.List()
	if err == nil {
		err = c.table.Update(ctx, func(tx *feature.Tx[record]) error { return c.update(ctx, tx, known) })
	}
	if err != nil {
		c.t.Fatal(err)
	}
}

func (c *cluster) stop(peer string) {
	c.nodes[peer] = Observation{Started: c.nodes[peer].Started, LastSeen: time.Now()}
}

func (c *cluster) expect(peer string, want ...string) {
	c.t.Helper()
	var got []string
	if value := c.log.State.Entry(Store, peer); value != nil {
		name, changes, err := Changes(value)
		if err != nil || name != "name-"+peer {
			c.t.Errorf("got the name %q, %v", name, err)
		}
		for _, change := range changes {
			got = append(got, change.Message)
		}
	}
	if !slices.Equal(got, want) {
		c.t.Errorf("%s: got %q, want %q", peer, got, want)
	}
}

func TestOutageWithoutALeaderIsRecordedExactly(t *testing.T) {
	for _, cutOff := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			c, w := newCluster(t, "voter", "a"), &witness{term: 1, lost: map[string]*loss{}}
			want := []string{"went offline", "came back online after 1m0s", "restarted its daemon"}
			if cutOff {
				c.stop("voter")
				c.observe()
				want = want[2:]
			}
			c.term = 0
			c.stop("a")
			c.watch(t.Context(), w)
			time.Sleep(time.Minute)

			c.nodes["a"] = Observation{Alive: true, Started: c.nodes["a"].Started} // its new record has not arrived
			c.watch(t.Context(), w)
			c.nodes["a"] = Observation{Alive: true, Started: time.Now()}
			for _, c.term = range []uint64{1, 2} { // the old leadership looks valid before the election
				c.watch(t.Context(), w)
			}
			time.Sleep(interval)
			c.observe()
			c.expect("a", want...)
		})
	}
}

func TestHistoryOfRemovedMemberExpires(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, "a")
		c.stop("a")
		c.observe()
		removal := &registry.Op_RemoveMember{RemoveMember: &registry.RemoveMember{PeerId: new("a")}}
		if err := c.log.State.Apply(&registry.Op{Op: removal}); err != nil {
			t.Fatal(err)
		}
		c.observe()
		c.expect("a", "went offline")
		time.Sleep(retention + time.Second)
		c.observe()
		c.expect("a")
	})
}

func TestMassOutageIsBatchedWithIncreasingSerials(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var peers []string
		for i := range 1000 {
			peers = append(peers, fmt.Sprint(i))
		}
		c := newCluster(t, peers...)
		for _, peer := range peers {
			c.stop(peer)
		}
		writes, last := 0, int64(0)
		c.log.Before = func(op *registry.Op) error {
			writes++
			before := last
			for _, e := range op.UpdatedEntries() {
				_, changes, err := Changes(e.Value)
				if err != nil || changes[0].Serial <= before {
					t.Errorf("got %v (%v) after the serial %d", changes, err, before)
				}
				last = max(last, changes[0].Serial)
			}
			return nil
		}
		c.observe()
		if writes != len(peers)/maxBatch {
			t.Errorf("got %d writes", writes)
		}
	})
}
