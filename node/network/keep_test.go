package network

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"muster/node/netmap"
)

func TestUsedNameSurvivesTheChangeToAPartialMap(t *testing.T) {
	runCluster(t, func(c *testCluster) {
		c.join("server")
		c.launch("server", "/web:80")
		c.admit("a")
		a, _ := c.follow(&netmap.Map{Self: "a"}, true, withExtent(AutoExtent))
		c.settle()
		a.Keep(netmap.NameKey(vipName))
		for i := range wholeMapNodes {
			c.admit(fmt.Sprint(i))
			c.follow(&netmap.Map{Self: netmap.NodeID(fmt.Sprint(i))}, true, withExtent(PartialExtent))
		}
		if err := a.await(c.Context(), func(m *netmap.Map) bool { return m.Scope != nil }); err != nil {
			c.Fatal(err)
		}
		c.wantBackends(a, 1)
	})
}

func TestKeptKeysDisplaceOnlyTheLeastRecentlyUsed(t *testing.T) {
	d, now := newDemand(&netmap.Map{}), time.Now()
	d.add(now, []netmap.Key{"requested"})
	d.keep(now, "requested")
	for i := range 2 * maxKeys {
		now = now.Add(time.Second)
		d.keep(now, "busy")
		d.keep(now, netmap.Key(fmt.Sprint(i)))
	}
	if keys, whole := d.current(now); whole || len(keys) != maxKeys || !d.has("requested") || !d.has("busy") || d.has("0") {
		t.Errorf("got the whole map: %v, and the keys %v", whole, keys)
	}
}

func TestMissingNamesDisplaceNoUsedName(t *testing.T) {
	d, now := newDemand(&netmap.Map{}), time.Now()
	d.keep(now, "before")
	for i := range 2 * maxKeys {
		d.add(now.Add(time.Hour), []netmap.Key{netmap.Key(fmt.Sprint(i))})
	}
	if d.keep(now.Add(time.Hour), "after"); !d.has("before") || !d.has("after") || len(d.added) != maxKeys {
		t.Errorf("got the keys %v", d.added)
	}
}

func TestLongUsedNamesLeaveRoomForRequests(t *testing.T) {
	d, now := newDemand(&netmap.Map{}), time.Now()
	for i := range maxKeys {
		d.keep(now, netmap.Key(fmt.Sprintf("%0250d", i)))
	}
	if d.add(now, []netmap.Key{"new"}); !d.has("new") || d.bytes > maxKeyBytes {
		t.Errorf("got %d bytes, and the new key: %v", d.bytes, d.has("new"))
	}
}

func TestKeysSurviveARestartInOrder(t *testing.T) {
	for _, crash := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			dir, d := t.TempDir(), newDemand(&netmap.Map{})
			ctx, stop := context.WithCancel(t.Context())
			var saver sync.WaitGroup
			defer saver.Wait()
			defer stop()
			saver.Go(func() { d.saveLoop(ctx, dir, slog.New(slog.DiscardHandler)) })
			d.keep(time.Now(), "0 used")
			for i := maxKeys - 1; i > 0; i-- {
				time.Sleep(time.Millisecond)
				d.add(time.Now(), []netmap.Key{netmap.Key(fmt.Sprint(i))})
			}
			if crash {
				time.Sleep(demandSaveDelay)
			} else {
				stop()
			}
			synctest.Wait()
			next := newDemand(&netmap.Map{})
			err := next.load(dir)
			next.add(time.Now(), []netmap.Key{"new"})
			keys, whole := next.current(time.Now())
			if err != nil || whole || len(keys) != maxKeys || next.has("511") || !slices.Equal(next.used, d.used) {
				t.Errorf("crash %v: got the error %v, the whole map: %v, and the keys %v", crash, err, whole, keys)
			}
		})
	}
}
