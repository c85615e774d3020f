package sim

import (
	"cmp"
	"context"
	"crypto/ed25519"
	"crypto/sha256"
	"encoding/json"
	"flag"
	"net/netip"
	"os"
	"slices"
	"sync"
	"testing"
	"time"

	"muster/isolate/isolatetest/bubble"
	"muster/p2p"
	"muster/p2p/directory"
	"muster/p2p/host"
	"muster/p2p/identity"
	"muster/p2p/p2ptest"
)

var (
	nodes = flag.Int("nodes", 0, "number of nodes to simulate; also prints the results")
	rest  = flag.Duration("rest", 0, "how long to measure the idle overlay")
)

func TestOverlay(t *testing.T) {
	w := Overlay{Nodes: 40, For: time.Second, Dir: t.TempDir()}
	if *nodes > 0 {
		w = Overlay{Nodes: *nodes, For: *rest, Dir: w.Dir}
	}
	timeout := 6*time.Second + time.Duration(w.Nodes)*5*time.Millisecond // voters send heartbeats less often in larger clusters
	bubble.Test(t, func(t *testing.T) {
		r, err := w.Run(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		if max(r.Known, r.Record, r.Leader, r.Lost, r.All-2*time.Second) > timeout {
			t.Errorf("the overlay converged too slowly: %+v", r)
		}
		if *nodes > 0 {
			if err := json.NewEncoder(os.Stdout).Encode(r); err != nil {
				t.Error(err)
			}
		}
	})
}

// Overlay is a workload that runs the meshes of many partially connected nodes on a simulated network. It uses virtual
// time (testing/synctest), so its results do not depend on this machine's speed.
type Overlay struct {
	Nodes  int
	Starts int           // nodes started per second [100]
	For    time.Duration // length of the idle measurement [none]
	Dir    string        // directory for the nodes' identities
}

// OverlayReport holds the results of a run.
type OverlayReport struct {
	Known  time.Duration  // time from the last node's start until every node knows all others and the leader
	Record time.Duration  // time for a change to one node's record to reach every node
	Leader time.Duration  // time for a new leader's announcement to reach every node
	Lost   time.Duration  // time for all voters to detect the loss of a tenth of the nodes
	All    time.Duration  // time for all remaining nodes to detect the same loss
	Sent   []host.Traffic // traffic of all nodes during the idle measurement
}

const overlayVoters = 3

func (w Overlay) Run(ctx context.Context) (report OverlayReport, err error) {
	c, hosts, err := w.prepare()
	if err != nil {
		return report, err
	}
	all := c.all
	ctx, stop := context.WithCancelCause(ctx)
	var running sync.WaitGroup
	defer running.Wait()
	defer stop(nil)
	if err := startAll(ctx, stop, &running, c, func(int) error {
		return pause(ctx, time.Second/time.Duration(cmp.Or(w.Starts, 100)))
	}); err != nil {
		return report, err
	}
	began := time.Now()
	readAll(ctx, all)
	if _, err = timed(ctx, all, func(d *directory.Directory) bool {
		_, led := d.Leadership()
		return led && d.Len() == len(all) && len(d.Nodes()) == len(all)
	}); err != nil {
		return report, err
	}
	report.Known = time.Since(began)
	if report.Record, err = spread(ctx, all); err != nil {
		return report, err
	}
	if report.Leader, err = c.succeed(ctx); err != nil {
		return report, err
	}
	if w.For > 0 {
		if report.Sent, err = w.watch(ctx, all); err != nil {
			return report, err
		}
	}
	readAll(ctx, all)
	lost := map[identity.PeerID]bool{}
	for i := 9; i < len(all); i += 10 {
		hosts[i].PowerOff()
		lost[all[i].ID()] = true
	}
	knows := func(d *directory.Directory) bool {
		for _, n := range d.Nodes() {
			if n.Alive == lost[n.Peer] {
				return false
			}
		}
		return true
	}
	if report.Lost, err = timed(ctx, all[:overlayVoters], knows); err != nil {
		return report, err
	}
	left := slices.DeleteFunc(all, func(m *p2p.Mesh) bool { return lost[m.ID()] })
	since, err := timed(ctx, left, knows)
	report.All = report.Lost + since
	return report, err
}

// watch waits until the cluster is idle, and then measures the traffic of all nodes.
func (w Overlay) watch(ctx context.Context, all []*p2p.Mesh) ([]host.Traffic, error) {
	// Wait until no node is watching the whole directory any more.
	if err := pause(ctx, 2*time.Minute); err != nil {
		return nil, err
	}
	before := sentBy(all)
	err := pause(ctx, w.For)
	return since(sentBy(all), before), err
}

// prepare creates a simulated host for every node.
func (w Overlay) prepare() (c cluster, hosts []*p2ptest.Host, err error) {
	network, shared := &p2ptest.Network{Delay: time.Millisecond}, new(signatures)
	c, err = found(w.Nodes, w.Dir, func(i int) (p2p.Config, error) {
		ip := netip.AddrFrom4([4]byte{10, 0, byte(i / 250), byte(1 + i%250)})
		hosts = append(hosts, network.Host(ip))
		return p2p.Config{Listen: []string{netip.AddrPortFrom(ip, 5055).String()}, Transport: hosts[i].Transport, Verify: shared.verify}, nil
	})
	return c, hosts, err
}

// succeed makes the second node the leader in place of the first node.
func (c cluster) succeed(ctx context.Context) (time.Duration, error) {
	second := c.all[1]
	l, _ := second.Directory().Leadership()
	l.Term++
	if err := c.announce(second, l); err != nil {
		return 0, err
	}
	return timed(ctx, c.all, func(d *directory.Directory) bool {
		now, _ := d.Leadership()
		return now.Term == l.Term
	})
}

func timed(ctx context.Context, all []*p2p.Mesh, holds func(*directory.Directory) bool) (time.Duration, error) {
	begin := time.Now()
	err := everyone(ctx, all, holds)
	return time.Since(begin), err
}

// signatures is a cache of verified signatures that all simulated nodes share. Real nodes verify signatures on their
// own machines. Without the cache, this one machine would repeat each verification for every node.
type signatures struct {
	mu   sync.Mutex
	good map[[sha256.Size]byte]bool
}

func (s *signatures) verify(key ed25519.PublicKey, message, signature []byte) bool {
	if len(signature) != ed25519.SignatureSize {
		return false
	}
	what := sha256.Sum256(slices.Concat(key, signature, message))
	s.mu.Lock()
	known := s.good[what]
	s.mu.Unlock()
	if known || !ed25519.Verify(key, message, signature) {
		return known
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.good == nil {
		s.good = map[[sha256.Size]byte]bool{}
	}
	s.good[what] = true
	return true
}
