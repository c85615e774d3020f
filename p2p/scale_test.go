package p2p_test

import (
	"errors"
	"net/netip"
	"os"
	"path/filepath"
	"runtime"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"muster/p2p"
	"muster/p2p/directory"
	"muster/p2p/host"
	"muster/p2p/identity"
	"muster/p2p/p2ptest"
	"muster/p2p/topic"
)

// These tests simulate clusters that are larger than directory.SmallCluster. They run in virtual time, with the default
// timeouts.

const (
	voters = 3
	large  = directory.SmallCluster + 8
)

// fleet is a cluster on a simulated network. Node 0 leads, and nodes 1 and 2 are the other voters.
type fleet struct {
	*p2ptest.Cluster
	network *p2ptest.Network
}

func addressOf(i int) netip.Addr {
	return netip.AddrFrom4([4]byte{10, 0, byte(i / 250), byte(1 + i%250)})
}

// inFleet runs test on a settled cluster of the given size. If edit is not nil, it can modify each node's configuration.
func inFleet(t *testing.T, size int, edit func(i int, cfg *p2p.Config), test func(t *testing.T, f fleet)) {
	// All timers of a synctest bubble share one context of the race detector (runtime/time.go, unlockAndRun). The race
	// detector can crash if two threads run such timers concurrently, which is likely with this many nodes.
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1))
	synctest.Test(t, func(t *testing.T) {
		f := fleet{network: &p2ptest.Network{Delay: time.Millisecond}}
		f.Cluster = p2ptest.New(t, voters, func(cfg *p2p.Config) {
			withDebugLog(cfg)
			i, _ := strconv.Atoi(filepath.Base(cfg.Dir))
			cfg.Listen, cfg.Bootstrap = []string{addressOf(i).String() + ":5055"}, []string{addressOf(0).String() + ":5055"}
			cfg.Transport, cfg.AliveTimeout, cfg.NegotiationTimeout = f.machine(i).Transport, 0, 0
			if edit != nil {
				edit(i, cfg)
			}
		})
		f.Lead(0, 1, 0, 1, 2)
		for f.Len() < size {
			f.Add()
		}
		// Wait until the extra connections and full directory subscriptions from startup have expired.
		elapse(90 * time.Second)
		test(t, f)
	})
}

// elapse lets virtual time pass.
func elapse(d time.Duration) {
	<-time.After(d)
	synctest.Wait()
}

func (f fleet) machine(i int) *p2ptest.Host { return f.network.Host(addressOf(i)) }

func (f fleet) connected(i, j int) bool { return f.Mesh(i).ConnectionType(f.Mesh(j).ID()) != "" }

func (f fleet) alive(at, i int) bool { return f.Mesh(at).Directory().Alive(f.Mesh(i).ID(), time.Now()) }

// traffic returns the bytes that node i sends and receives during the next minute, by protocol.
func (f fleet) traffic(i int) map[string]uint64 {
	bytes := map[string]uint64{}
	for _, p := range f.Mesh(i).Traffic() {
		bytes[p.Protocol] -= p.Sent + p.Received
	}
	elapse(time.Minute)
	for _, p := range f.Mesh(i).Traffic() {
		if bytes[p.Protocol] += p.Sent + p.Received; bytes[p.Protocol] == 0 {
			delete(bytes, p.Protocol)
		}
	}
	return bytes
}

// expectLeader checks that the nodes from index `first` onward know the leader, and that the leader considers them
// alive.
func (f fleet) expectLeader(t *testing.T, leader, first int) {
	t.Helper()
	for i := first; i < f.Len(); i++ {
		if got := f.Mesh(i).Directory().Leader(); got != f.Mesh(leader).ID() || !f.alive(leader, i) {
			t.Errorf("node %d knows leader %s, want node %d; the leader considers it alive = %t, want true",
				i, got.Short(), leader, f.alive(leader, i))
		}
	}
}

func TestIdleWorkerCostsOnlyHeartbeatsWithTheVoters_Long(t *testing.T) {
	for _, size := range []int{8, large} {
		inFleet(t, size, nil, func(t *testing.T, f fleet) {
			worker := size - 1
			for i := range worker {
				if f.connected(worker, i) != (i < voters) {
					t.Errorf("in a cluster of %d nodes, the worker's connection to node %d is open = %t, want "+
						"connections to voters only", size, i, i >= voters)
				}
			}
			want := size
			if size == large {
				want = voters + 1
			}
			if d := f.Mesh(worker).Directory(); d.Len() != want || 5*d.Size() < 4*size {
				t.Errorf("in a cluster of %d nodes, the worker holds %d records and estimates %d members, want %d "+
					"records and at least 80%% of the members", size, d.Len(), d.Size(), want)
			}
			// A heartbeat and its response total 10 bytes. In a minute, a worker exchanges at most 60 of them with the
			// leader and 3 with each other voter.
			opened := f.network.Connections()
			if bytes := f.traffic(worker); len(bytes) != 1 || bytes["session"] > 670 || f.network.Connections() != opened {
				t.Errorf("in a cluster of %d nodes, an idle worker's traffic per minute is %v with %d new "+
					"connections, want at most 670 bytes of session traffic and no new connections",
					size, bytes, f.network.Connections()-opened)
			}
		})
	}
}

func TestWorkerLearnsAboutOthersOnDemand_Long(t *testing.T) {
	inFleet(t, large, nil, func(t *testing.T, f fleet) {
		const reader, peer, lost = 10, 11, 12
		serveEcho(f.Cluster)
		s := dial(t, f.Mesh(reader), f.Mesh(peer).ID(), "echo")
		f.Mesh(reader).AwaitDirectory(t.Context())
		if n := f.Mesh(reader).Directory().Len(); n != large || !f.alive(reader, lost) {
			t.Errorf("after AwaitDirectory, the worker knows %d of %d nodes and considers another worker alive = %t, want "+
				"all nodes and true", n, large, f.alive(reader, lost))
		}
		f.machine(lost).PowerOff()
		if elapse(3600 * time.Millisecond); f.alive(0, lost) || f.alive(reader, lost) {
			t.Errorf("3.6 s after losing power, a worker is considered alive by the leader = %t and by another "+
				"worker = %t, want false for both", f.alive(0, lost), f.alive(reader, lost))
		}
		if elapse(2 * time.Minute); !f.connected(reader, peer) {
			t.Error("a connection was closed while it had an open stream, want it kept open")
		}
		_ = s.Reset()
		if elapse(2 * time.Minute); f.connected(reader, peer) || f.Mesh(reader).Directory().Len() > voters+2 {
			t.Errorf("2 minutes after the last stream closed, the worker has connected = %t and %d records, want "+
				"false and at most %d", f.connected(reader, peer), f.Mesh(reader).Directory().Len(), voters+2)
		}
	})
}

func TestFailoverNeedsNoNewConnections_Long(t *testing.T) {
	inFleet(t, large, nil, func(t *testing.T, f fleet) {
		opened := f.network.Connections()
		f.machine(0).PowerOff()
		elapse(time.Second)
		f.Lead(1, 2, 0, 1, 2)
		elapse(100 * time.Millisecond)
		f.expectLeader(t, 1, 1)
		f.machine(7).PowerOff()
		if elapse(7 * time.Second); f.alive(1, 7) {
			t.Error("the new leader still considers a lost worker alive, want it marked dead")
		}
		f.expectLeader(t, 1, 8)
		if more := f.network.Connections() - opened; more != 0 {
			t.Errorf("the failover opened %d new connections, want 0", more)
		}
	})
}

// Right after they have joined, or after the other voters have restarted, workers are connected only to the leader.
func TestWorkersWithoutOtherVotersFindTheNewLeader_Long(t *testing.T) {
	inFleet(t, large, nil, func(t *testing.T, f fleet) {
		for i := 1; i < large; i++ { // use the delays of a much larger cluster
			f.Mesh(i).Directory().ApplyReports(f.Mesh(0).ID(), directory.Update{Size: 2000}, time.Now())
		}
		elapse(3 * time.Second)
		for i := voters; i < large; i++ {
			f.Mesh(i).Disconnect(f.Mesh(1).ID())
			f.Mesh(i).Disconnect(f.Mesh(2).ID())
		}

		f.machine(0).PowerOff()
		elapse(4 * time.Second)
		f.Lead(1, 2, 0, 1, 2)
		elapse(26 * time.Second)
		f.expectLeader(t, 1, 1)
	})
}

// The voters can dial every worker, so no worker announces a relay.
func TestWorkersThatCannotDialEachOtherGetARelayOnDemand(t *testing.T) {
	var workers sync.Map
	inFleet(t, voters+2, func(i int, cfg *p2p.Config) {
		if i >= voters {
			self, _ := identity.Prepare(cfg.Dir) // Cluster.Start checks the error
			workers.Store(self, true)
			cfg.AllowDirect = func(p identity.PeerID) bool { _, worker := workers.Load(p); return !worker }
		}
	}, func(t *testing.T, f fleet) {
		serveEcho(f.Cluster)
		awaitReachability(t, f.Mesh(3), f.Mesh(4).ID(), directory.ReachDirect)
		checkEcho(t, f.Mesh(3), f.Mesh(4))
		if via := f.Mesh(3).ConnectionType(f.Mesh(4).ID()); via != host.ViaRelay {
			t.Errorf("the workers are connected via %q, want a relay", via)
		}
	})
}

// The only member that the site can dial is a worker, which has no connections to the other workers.
func TestRestrictedSiteReachesWorkersThroughItsOnlyPeer(t *testing.T) {
	const door, public, natted, site = voters, voters + 1, voters + 2, voters + 3
	var indexes sync.Map
	var restricted atomic.Bool
	inFleet(t, site+1, func(i int, cfg *p2p.Config) {
		self, _ := identity.Prepare(cfg.Dir) // Cluster.Start checks the error
		if indexes.Store(self, i); i < natted {
			cfg.Reachability = "public"
		}
		cfg.AllowDirect = func(p identity.PeerID) bool {
			to, _ := indexes.Load(p)
			return to == door || to != natted && to != site && (i != site || !restricted.Load())
		}
	}, func(t *testing.T, f fleet) {
		serveEcho(f.Cluster)
		restricted.Store(true)
		for i := range site {
			f.Mesh(site).Disconnect(f.Mesh(i).ID())
		}
		elapse(15 * time.Minute) // unused connections close
		for _, target := range []int{0, public, natted} {
			checkEcho(t, f.Mesh(site), f.Mesh(target))
		}
	})
}

func TestReportsResumeAfterTheLeaderStalls(t *testing.T) {
	inFleet(t, 5, nil, func(t *testing.T, f fleet) {
		// Stall repeatedly. Each false timeout lengthens the next timeout, so the connections survive a longer stall
		// each time.
		for range 4 {
			f.machine(0).Stall(7 * time.Second)
			if elapse(15 * time.Second); !f.alive(3, 4) {
				t.Fatal("a worker considers another worker dead after the leader has recovered, want it alive")
			}
		}
	})
}

// The other voters are lost, so the former leader responds but cannot lead.
func TestWorkersProbeWhenTheLeaderNoLongerLeads(t *testing.T) {
	inFleet(t, 5, nil, func(t *testing.T, f fleet) {
		for i := range voters {
			f.Stop(i)
		}
		f.Start(0)
		elapse(30 * time.Second)
		began := time.Now()
		if f.Mesh(3).AwaitDirectory(t.Context()); time.Since(began) > 2*time.Second || !f.alive(3, 4) || !f.alive(3, 0) {
			t.Errorf("AwaitDirectory() took %s, with the other worker alive = %t and the former leader alive = %t; "+
				"want at most 2s and both alive", time.Since(began), f.alive(3, 4), f.alive(3, 0))
		}
	})
}

func TestRejectedCloneStaysAwayFromTheWorkers(t *testing.T) {
	inFleet(t, 5, nil, func(t *testing.T, f fleet) {
		dir := t.TempDir()
		if err := os.CopyFS(dir, os.DirFS(f.Dir(4))); err != nil {
			t.Fatal(err)
		}
		clone := run(t, p2p.Config{Dir: dir, Listen: []string{addressOf(9).String() + ":5055"}, Transport: f.machine(9).Transport, NoQUIC: true})
		elapse(time.Second)
		clone.AwaitDirectory(t.Context())
		site, err := clone.JoinTopic(t.Context(), topic.Config{
			Protocol: "test/1", Members: map[identity.PeerID][]string{f.Mesh(3).ID(): {addressOf(3).String() + ":5055"}},
		})
		if err != nil {
			t.Fatal(err)
		}
		defer site.Leave()
		if elapse(2 * time.Minute); !errors.Is(clone.RejectionBy(f.Mesh(0).ID()), host.ErrDuplicateIdentity) || clone.ConnectionType(f.Mesh(3).ID()) != "" {
			t.Errorf("a node with a copied identity got %v from the leader and is connected to a worker via %q, "+
				"want ErrTwin and no connection", clone.RejectionBy(f.Mesh(0).ID()), clone.ConnectionType(f.Mesh(3).ID()))
		}
	})
}
