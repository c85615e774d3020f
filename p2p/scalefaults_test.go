//go:build release

package p2p_test

import (
	"net/netip"
	"sync"
	"testing"
	"time"

	"muster/p2p"
	"muster/p2p/directory"
	"muster/p2p/host"
	"muster/p2p/identity"
)

// Each of these tests needs a large cluster of its own, which is too slow under the race detector.

// The workers must find a new leader even though they know neither its address nor that it is a voter.
func TestWorkersFindALeaderAfterAllVotersAreLost_Long(t *testing.T) {
	inFleet(t, large, nil, func(t *testing.T, f fleet) {
		for i := range voters {
			f.machine(i).PowerOff()
		}
		elapse(10 * time.Second)
		f.Lead(voters, 2)
		elapse(time.Minute)
		f.expectLeader(t, voters, voters)
	})
}

func TestStalledWorkersKeepTheirConnections_Long(t *testing.T) {
	inFleet(t, large, nil, func(t *testing.T, f fleet) {
		for i := large / 2; i < large; i++ {
			f.machine(i).Stall(25 * time.Second)
		}
		if elapse(20 * time.Second); f.alive(0, large-1) || !f.connected(0, large-1) {
			t.Errorf("the leader sees a stalled worker as alive = %t and connected = %t, want false and true",
				f.alive(0, large-1), f.connected(0, large-1))
		}
		elapse(10 * time.Second)
		f.expectLeader(t, 0, 0)
	})
}

func TestStalledLeaderCausesNoConnectionStorm_Long(t *testing.T) {
	inFleet(t, large, nil, func(t *testing.T, f fleet) {
		opened := f.network.Connections()
		f.machine(0).Stall(25 * time.Second)
		elapse(27 * time.Second)
		f.expectLeader(t, 0, 0)
		// Allow some new connections. The simulated leader's timers keep running during the stall, so it also dials the
		// members itself.
		if more := f.network.Connections() - opened; more > 2*large {
			t.Errorf("opened %d connections while the leader was stalled, want at most %d", more, 2*large)
		}
	})
}

// The test simulates a restart after a power cut, in which the voters take 20 s to handle their first handshake.
func TestSlowVotersCauseNoRelays_Long(t *testing.T) {
	inFleet(t, large, nil, func(t *testing.T, f fleet) {
		for i := voters; i < large; i++ {
			f.Stop(i)
		}
		elapse(5 * time.Second)
		for i := range voters {
			f.machine(i).Stall(20 * time.Second)
		}
		for i := voters; i < large; i++ {
			f.Start(i)
		}
		for range 40 {
			elapse(time.Second)
			for i := range large {
				if n, _ := f.Mesh(i).Directory().Node(f.Mesh(i).ID()); n.Reach == directory.ReachRelayed {
					t.Fatalf("node %d concluded that it needs a relay because the voters are slow, want it directly "+
						"reachable", i)
				}
			}
		}
		f.expectLeader(t, 0, 0)
		for i := voters; i < large; i++ {
			if via := f.Mesh(i).ConnectionType(f.Mesh(0).ID()); via != host.ViaDirect {
				t.Errorf("node %d is connected to the leader via %q, want a direct connection", i, via)
			}
		}
	})
}

func TestWorkerInALargeClusterFetchesOneRecordToDial_Long(t *testing.T) {
	const dialer, direct, hidden = 10, 11, 12
	var blocked sync.Map
	inFleet(t, large, func(i int, cfg *p2p.Config) {
		if i == dialer || i == hidden {
			self, _ := identity.Prepare(cfg.Dir) // Cluster.Start checks the error
			blocked.Store(self, true)
			cfg.AllowDirect = func(p identity.PeerID) bool { _, found := blocked.Load(p); return !found }
		}
	}, func(t *testing.T, f fleet) {
		serveEcho(f.Cluster)
		checkEcho(t, f.Mesh(dialer), f.Mesh(direct))
		checkEcho(t, f.Mesh(dialer), f.Mesh(hidden))
		if n := f.Mesh(dialer).Directory().Len(); n > large/2 {
			t.Errorf("after two dials, the worker has %d of %d records", n, large)
		}
	})
}

func TestWorkerWithoutVotersDialsFallbackAddresses_Long(t *testing.T) {
	const dialer, peer = large - 1, large - 2
	inFleet(t, large, nil, func(t *testing.T, f fleet) {
		serveEcho(f.Cluster)
		for i := range voters {
			f.Stop(i)
		}
		at := []netip.AddrPort{netip.AddrPortFrom(addressOf(peer), 5055)}
		if err := f.Mesh(dialer).AddFallbackAddresses(f.Mesh(peer).ID(), at); err != nil {
			t.Fatal(err)
		}
		s, err := f.Mesh(dialer).Dial(t.Context(), f.Mesh(peer).ID(), "echo")
		if err != nil {
			t.Fatal(err)
		}
		s.Close()
	})
}
