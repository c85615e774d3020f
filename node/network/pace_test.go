package network

import (
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"muster/node/netmap"
	"muster/node/netmap/mapdelay"
	"muster/node/network/replica"
	"muster/offers/registry"
	"muster/offers/tenant"
)

// countVersions counts the versions of a follower's map until the test finishes.
func countVersions(c *testCluster, f *Follower) (count func() int) {
	versions := make(chan struct{}, 1000)
	c.running.Go(func() {
		for {
			_, changed := f.Local.Map()
			select {
			case <-c.Context().Done():
				return
			case <-changed:
				versions <- struct{}{}
			}
		}
	})
	return func() int { return len(versions) }
}

func TestJoinsInALargeClusterAreBatchedButBackendsAreNotDelayed(t *testing.T) {
	runCluster(t, func(c *testCluster) {
		const small, joining = 40, 60
		start := func(i int) *Follower {
			c.admit(fmt.Sprint(i))
			f, _ := c.follow(&netmap.Map{Self: netmap.NodeID(fmt.Sprint(i))}, true)
			return f
		}
		first := start(0)
		for i := 1; i < small; i++ {
			start(i)
		}
		c.settle()
		versions := countVersions(c, first)
		for i := range joining {
			f := start(small + i)
			time.Sleep(200 * time.Millisecond)
			if synctest.Wait(); mapOf(f).Local() == nil {
				c.Fatalf("node %d has no block 200 ms after it joined", small+i)
			}
		}
		if got := versions(); got > joining/8 {
			c.Errorf("a node received %d updates for %d joins, want at most %d", got, joining, joining/8)
		}
		c.addTask("1", "/web:80")
		time.Sleep(200 * time.Millisecond)
		if synctest.Wait(); mapOf(first).Services[vipName] == nil || len(mapOf(first).Nodes) != small+joining {
			c.Error("200 ms after a task started, the node's map lacks the task or some of the nodes")
		}
	})
}

func TestCatchUpAfterFailoverIsSpreadUnlessAChangeIsUrgent(t *testing.T) {
	for name, finish := range map[string]func(*testCluster){
		"time passes": (*testCluster).settle,
		"urgent change": func(c *testCluster) {
			c.addTask("1", "/web:80")
			time.Sleep(200 * time.Millisecond)
		},
	} {
		runCluster(t, func(c *testCluster) {
			c.size = 250
			var followers []*Follower
			for i := range 100 {
				c.admit(fmt.Sprint(i))
				f, _ := c.follow(&netmap.Map{Self: netmap.NodeID(fmt.Sprint(i))}, true)
				followers = append(followers, f)
			}
			c.settle()
			updated := func() (count int) {
				synctest.Wait()
				for _, f := range followers {
					if len(mapOf(f).Nodes) > len(followers) {
						count++
					}
				}
				return count
			}
			c.elect(mapOf(followers[0]))
			c.admit("new")
			c.follow(&netmap.Map{Self: "new"}, true)
			time.Sleep(6 * time.Second) // all followers have reconnected
			if got := updated(); got > len(followers)/2 {
				c.Errorf("%s: %d of %d nodes applied a join right after the failover", name, got, len(followers))
			}
			finish(c)
			if got := updated(); got != len(followers) {
				c.Errorf("%s: %d of %d nodes have the new node, want all", name, got, len(followers))
			}
		})
	}
}

func TestOnlyBackendsInUseAreUrgent(t *testing.T) {
	backend := func(state netmap.State) replica.Entries {
		return replica.Entries{"b/web.muster/task": fmt.Appendf(nil, `{"state":%q}`, state)}
	}
	for before, want := range map[netmap.State]bool{netmap.Ready: false, netmap.Unready: true, netmap.Draining: true} {
		sent := new(replica.Table).WithChanges(backend(before))
		if got := sent.CanWait(replica.Update{Entries: backend("changed")}, "self"); got != want {
			t.Errorf("CanWait() for a change to a backend that is %s = %v, want %v", before, got, want)
		}
	}
}

func TestPacerLimitsASustainedSeriesOfUpdates(t *testing.T) {
	p, start, sent := newPacer(), time.Unix(1e9, 0), 0
	for now := start; now.Sub(start) < time.Minute; {
		wait := p.delay(now, 1000, false)
		if wait > mapdelay.MaxUpdateInterval {
			t.Fatalf("an update was delayed by %v, want at most %v", wait, mapdelay.MaxUpdateInterval)
		}
		if now = now.Add(wait); wait == 0 {
			sent++
		}
	}
	if most := urgentBurst + int(time.Minute/mapdelay.MaxUpdateInterval); sent > most || sent < most-1 {
		t.Errorf("sent %d updates in a minute, want about %d", sent, most)
	}
}

func TestVoterWaitsInProportionToTheSizeOfTheMap(t *testing.T) {
	for entries, want := range map[int]time.Duration{
		3000: mapdelay.MaxUpdateInterval, 20_000: 20_000 * voterIntervalPerEntry,
	} {
		p, now := newPacer(), time.Unix(1e9, 0)
		p.voterEntries = entries
		for range deferrableBurst {
			p.delay(now, 2000, true)
		}
		if got := p.delay(now, 2000, true); got != want {
			t.Errorf("with %d entries, an update waits for %v, want %v", entries, got, want)
		}
	}
}

func TestEmptySelectionsDelayTheNextOne(t *testing.T) {
	p, now := newPacer(), time.Unix(1e9, 0)
	selections := 0
	for ; p.deferrableDelay(now, 2000) == 0 && selections < 100; selections++ {
		p.countEmptySelection(now)
	}
	if selections > deferrableBurst*deferrableTokens || p.delay(now, 2000, false) != 0 {
		t.Errorf("%d selections were not delayed, or an urgent update is", selections)
	}
}

func TestWorkersSwitchToTheWholeMapGraduallyEvenAfterReconnecting(t *testing.T) {
	runCluster(t, func(c *testCluster) {
		const size, groups = wholeMapNodes + 1, 600
		const period = size * (size + groups) * switchTimePerEntry
		workers, stops := make([]*Follower, size), make([]func(), size)
		for i := range workers {
			c.admit(fmt.Sprint(i))
			workers[i], stops[i] = c.follow(&netmap.Map{Self: netmap.NodeID(fmt.Sprint(i))}, true, withExtent(AutoExtent))
		}
		reconnect := func() {
			for i, f := range workers {
				stops[i]()
				synctest.Wait()
				workers[i], stops[i] = c.follow(mapOf(f), true, withExtent(AutoExtent))
			}
		}
		wantWhole := func(when string, wait time.Duration, least, most int) {
			synctest.Sleep(wait)
			n := len(slices.DeleteFunc(slices.Clone(workers), func(f *Follower) bool { return mapOf(f).Scope != nil }))
			if n < least || n > most {
				c.Errorf("%s, %d workers have the whole map, want %d to %d", when, n, least, most)
			}
		}
		wantWhole("at first", time.Minute, 0, 0)
		c.addGroups(groups)
		wantWhole("soon afterwards", period/8, 0, size*3/4)
		reconnect()
		wantWhole("after reconnecting", period/8, 0, size*3/4)
		wantWhole("later", time.Minute, size, size)
		reconnect()
		wantWhole("after reconnecting with the whole map", period/8, size, size)
	})
}

// addGroups adds entries that every node needs.
func (c *testCluster) addGroups(count int) {
	var entries []*registry.Entry
	for i := range count {
		entries = append(entries, &registry.Entry{Store: new(tenant.Store), Key: new(fmt.Sprint("/g", i)), Value: []byte("{}")})
	}
	c.commit(registry.UpdateEntriesOp(entries...))
}
