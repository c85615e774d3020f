package consensus

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"muster/consensus/elect"
	"muster/offers/registry"
)

func TestReleaseKeepsQuorumAvailable(t *testing.T) {
	virtual(t, func(t *testing.T) {
		c := newCluster(t, nil)
		c.grow(3, 3, 0)
		l := c.leader(time.Second)
		victim := c.others(l)[0]
		ctx, cancel := context.WithTimeout(t.Context(), 3*time.Second)
		defer cancel()
		if err := l.RemoveMember(ctx, victim); err != nil {
			t.Fatal(err)
		}
		c.kill(victim) // simulate that all other nodes now reject the released node
		if err := propose(l, memberOp("x")); err != nil {
			t.Errorf("proposal after releasing the member failed: %v", err)
		}
	})
}

// A restarted cluster applies its log only after electing a leader. The leader must not change the membership until it
// has applied the log, because the log holds the list of admitted nodes.
func TestLeaderAppliesLogBeforeChangingMembers(t *testing.T) {
	virtual(t, func(t *testing.T) {
		var c *cluster
		c = newCluster(t, func(cfg *Config) {
			self := cfg.Node
			cfg.Nodes = func() []elect.Node {
				nodes := c.directory()
				c.mu.Lock()
				q := c.nodes[self]
				c.mu.Unlock()
				if q == nil {
					return nil
				}
				q.Read(func(s *registry.State) {
					for i, n := range nodes {
						nodes[i].Eligible = s.Member(n.ID) != nil
					}
				})
				return nodes
			}
		})
		ids := []string{"n1", "n2", "n3"}
		first := []*registry.Op{initOp()}
		for _, id := range ids {
			first = append(first, memberOp(id))
		}
		c.run(ids[0], first...)
		c.run(ids[1])
		c.run(ids[2])
		c.settled(20*time.Second, 3, 0)
		for range 5 {
			for _, id := range ids {
				c.stop(id)
			}
			began := time.Now()
			for _, id := range ids {
				c.run(id)
			}
			l := c.leader(5 * time.Second)
			time.Sleep(2 * time.Second)
			for _, e := range l.Status().Events {
				if e.Time.After(began) && e.What != BecameLeader {
					t.Errorf("unexpected event after a restart: %+v", e)
				}
			}
		}
	})
}

// With one of three voters dead, releasing a live voter would lose the majority.
func TestReleaseRejectsVoterNeededForQuorum(t *testing.T) {
	virtual(t, func(t *testing.T) {
		c := newCluster(t, nil)
		c.grow(3, 3, 0)
		l := c.leader(time.Second)
		others := c.others(l)
		c.kill(others[0])
		if err := l.RemoveMember(t.Context(), others[1]); !errors.Is(err, ErrNeededForQuorum) {
			t.Errorf("Release of a needed voter before a failure is detected = %v, want ErrNeededForQuorum", err)
		}
		c.until(5*time.Second, "its death", func() bool {
			for _, m := range l.Status().Voters {
				if m.ID == others[0] {
					return time.Since(m.LastContact) > l.cfg.DeadAfter
				}
			}
			return false
		})
		if err := l.RemoveMember(t.Context(), others[1]); !errors.Is(err, ErrNeededForQuorum) {
			t.Errorf("Release of a needed voter = %v, want ErrNeededForQuorum", err)
		}
		if err := l.RemoveMember(t.Context(), others[0]); err != nil {
			t.Errorf("failed to release the dead voter: %v", err)
		}
		if err := propose(l, memberOp("x")); err != nil {
			t.Error(err)
		}
	})
}

// A standby and a voter are partitioned from the leader at the same time. For a moment the standby still appears to be
// alive, but the leader must not count on it to replace the voter. Otherwise the quorum would shrink to two voters and
// then to one.
func TestSimultaneousFailuresDoNotShrinkVoters(t *testing.T) {
	virtual(t, func(t *testing.T) {
		c := newCluster(t, nil)
		c.grow(5, 3, 2)
		for i := range 40 {
			l := c.leader(time.Second)
			st := l.Status()
			cut := c.others(l)
			cut = slices.DeleteFunc(cut, func(id string) bool { return id == other(st.Voters, st.Node) })
			time.Sleep(time.Duration(i) * 7 * time.Millisecond)
			for _, id := range cut {
				c.net.isolate(id, true)
			}
			for range 100 {
				time.Sleep(l.cfg.Heartbeat / 10)
				if now := l.Status(); len(now.Voters) != 3 {
					t.Fatalf("partition %d: got %d voters, want 3: %+v",
						i, len(now.Voters), now.Events[len(now.Events)-1])
				}
			}
			for _, id := range cut {
				c.net.isolate(id, false)
			}
			l.running.Load().contacts.hurry(time.Minute)
			c.until(time.Minute, "a response from every member and no pending change", func() bool {
				st := l.Status()
				if time.Since(st.Events[len(st.Events)-1].Time) < 3*l.cfg.Heartbeat {
					return false
				}
				all := slices.Concat(st.Voters, st.Standbys)
				return len(st.Voters) == 3 && len(all) == 5 && !slices.ContainsFunc(all, func(m Member) bool {
					return m.ID != st.Node && time.Since(m.LastContact) > l.cfg.Heartbeat/2
				})
			})
		}
	})
}

// others returns the IDs of all nodes except the given one.
func (c *cluster) others(but *node) (ids []string) {
	for _, n := range c.all() {
		if n != but {
			ids = append(ids, n.Status().Node)
		}
	}
	return ids
}

// The first three nodes are in one zone and become the voters. Nodes in other zones join later.
func TestVotersSpreadAcrossZonesWhenStable(t *testing.T) {
	virtual(t, func(t *testing.T) {
		c := newCluster(t, nil)
		zones := map[string]string{"n1": "x", "n2": "x", "n3": "x", "n4": "y", "n5": "z"}
		c.set = func(cfg *Config) {
			cfg.Nodes = func() (nodes []elect.Node) {
				for _, n := range c.directory() {
					n.Zone = zones[n.ID]
					nodes = append(nodes, n)
				}
				return nodes
			}
		}
		c.grow(3, 3, 0)
		c.run("n4")
		c.run("n5")
		c.settled(5*time.Second, 3, 2)
		spread := func() bool {
			in := map[string]bool{}
			for _, v := range c.leader(time.Second).Status().Voters {
				in[zones[v.ID]] = true
			}
			return len(in) == 3
		}
		if took := c.until(3*time.Minute, "a voter in each site", spread); took < 30*time.Second {
			t.Errorf("the voters changed after %s, want the leader to wait at least 30s", took)
		}
		c.settled(5*time.Second, 3, 2)
	})
}

func TestReaddBackoffGrowsWithEachRemoval(t *testing.T) {
	now := time.Unix(0, 0).Add(1000 * time.Hour)
	var b readdBackoff
	for i, want := range []time.Duration{10 * time.Second, 20 * time.Second, 40 * time.Second, 80 * time.Second, 160 * time.Second, 320 * time.Second, 10 * time.Minute, 10 * time.Minute} {
		if b = b.next(now); b.until.Sub(now) != want {
			t.Errorf("the backoff after removal %d of the node is %s, want %s", i+1, b.until.Sub(now), want)
		}
		now = b.until.Add(time.Minute)
	}
	if b = b.next(now.Add(2 * readdResetAfter)); b.times != 1 {
		t.Errorf("the removal count is %d after a long period without removals, want it reset to 1", b.times)
	}
}

func TestLargeClusterIsScannedRarelyButDeadVoterIsReplacedQuickly(t *testing.T) {
	virtual(t, func(t *testing.T) {
		workers := make([]elect.Node, 10_000)
		for i := range workers {
			workers[i] = elect.Node{ID: fmt.Sprint("worker", i), Alive: true}
		}
		var scans atomic.Int32
		c := newCluster(t, nil)
		c.set = func(cfg *Config) {
			cfg.Nodes = func() []elect.Node {
				scans.Add(1)
				return append(c.directory(), workers...)
			}
		}
		c.grow(5, 3, 2)
		time.Sleep(5 * time.Second)
		scans.Store(0)
		time.Sleep(time.Minute)
		if n := scans.Load(); n < 5 || n > 6 {
			t.Errorf("the leader scanned the nodes %d times in a minute, want 5 or 6", n)
		}
		leader := c.leader(time.Second)
		dead := other(leader.Status().Voters, leader.cfg.Node)
		c.kill(dead)
		c.until(4*time.Second, "three live voters", func() bool {
			voters := leader.Status().Voters
			return len(voters) == 3 && !isMember(voters, dead)
		})
		ctx, cancel := context.WithTimeout(t.Context(), 2*time.Second)
		defer cancel()
		if err := leader.RemoveMember(ctx, leader.Status().Standbys[0].ID); err != nil {
			t.Errorf("Release returned %v, want it to succeed without waiting for the next scan", err)
		}
	})
}

func TestRemovalTimeoutSufficesWithSlowHeartbeats(t *testing.T) {
	virtual(t, func(t *testing.T) {
		c := newCluster(t, func(cfg *Config) { cfg.Heartbeat = 4 * time.Second })
		c.run("n1", initOp())
		c.run("n2")
		c.run("n3")
		c.settled(5*time.Minute, 3, 0)
		remove := func(id string) error {
			l := c.leader(time.Minute)
			ctx, cancel := context.WithTimeout(t.Context(), l.RemovalTimeout())
			defer cancel()
			return l.RemoveMember(ctx, id)
		}
		first := c.leader(time.Minute)
		follower := c.others(first)[0]
		if err := remove(follower); err != nil {
			t.Fatalf("removing a follower: %v", err)
		}
		c.kill(follower)
		if err := remove(first.cfg.Node); !errors.Is(err, ErrNotLeader) {
			t.Fatalf("removing the leader: got %v, want a transfer of the leadership", err)
		}
	})
}
