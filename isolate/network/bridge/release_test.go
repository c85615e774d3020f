package bridge_test

import (
	"errors"
	"fmt"
	"net/netip"
	"sync"
	"syscall"
	"testing"

	"github.com/google/nftables"

	"muster/isolate/network/bridge"
	"muster/isolate/reconcile"
)

func TestReleaseRunsConcurrentlyWithConnectAndChecks(t *testing.T) {
	h := newHost(t)
	const count = 12
	for i := range count {
		h.container(fmt.Sprint("old", i))
	}
	var releases sync.WaitGroup
	defer releases.Wait()
	for i := range count {
		releases.Go(func() {
			if err := h.Release(fmt.Sprint("old", i)); err != nil {
				t.Error(err)
			}
		})
		h.container(fmt.Sprint("new", i))
		err := h.Checks()[reconcile.ContainerLinks](func(drift string, _ func() error) error { return errors.New(drift) })
		if !errors.Is(err, syscall.EINTR) { // the daemon repeats an interrupted check
			h.must(err)
		}
	}
}

// countElements returns the number of elements in all sets of all tables.
func (h *host) countElements() (count int) {
	h.t.Helper()
	c := &nftables.Conn{}
	tables, err := c.ListTables()
	h.must(err)
	for _, table := range tables {
		sets, err := c.GetSets(table)
		h.must(err)
		for _, set := range sets {
			elements, err := c.GetSetElements(set)
			h.must(err)
			count += len(elements)
		}
	}
	return count
}

func TestReleaseDeletesElementsFromEveryRemainingTable(t *testing.T) {
	h := newHost(t)
	block := []netip.Prefix{netip.MustParsePrefix("10.77.1.0/24")}
	h.must(h.SetCluster(bridge.Cluster{Gateway: netip.MustParseAddr("10.77.1.1"), Blocks: block, Ranges: block}))
	for _, id := range []string{"a", "b", "c"} {
		lease, err := h.LeaseRouted(id, "musterx"+id, nil)
		h.must(err)
		h.leases[id] = lease
		h.must(h.Connect(id, h.namespace(id), "eth0"))
	}
	release := func(id string, containers int) {
		before := h.countElements()
		h.must(h.Release(id))
		if got, want := h.countElements(), before-before/containers; got != want || got == 0 {
			t.Errorf("after releasing %s, %d of %d elements are left, want %d", id, got, before, want)
		}
	}
	release("a", 3)
	c := &nftables.Conn{}
	c.DelTable(&nftables.Table{Family: nftables.TableFamilyIPv4, Name: h.cfg.Name})
	h.must(c.Flush())
	release("b", 2)
}
