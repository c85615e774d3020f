package network_test

import (
	"context"
	"errors"
	"net/netip"
	"strings"
	"testing"
	"time"

	"muster/isolate"
	"muster/isolate/network"
	"muster/isolate/network/cluster"
)

func TestReplicaKeepsItsAddressUntilItIsRemovedOrReclaimed(t *testing.T) {
	b, removed := newClusterBench(t, time.Hour), ""
	b.cfg.IsRemoved = func(service string) bool { return service == removed }
	restartDaemon := func() {
		b.Step = b.open()
		block := []netip.Prefix{netip.MustParsePrefix("10.213.1.0/29")} // five addresses for containers
		b.must(b.Cluster().Apply(cluster.Spec{Address: netip.MustParseAddr("10.213.1.1"), Blocks: block, TaskRanges: block}))
	}
	spec := func(id isolate.ID, running ...isolate.ID) *isolate.Spec {
		s := b.spec(id, named(network.Name))
		if service, _, isReplica := strings.Cut(string(id), "-"); isReplica {
			s.Replica = &isolate.Replica{Service: service, Index: "0", Running: running}
		}
		return s
	}
	start := func(id isolate.ID, want string, running ...isolate.ID) {
		t.Helper()
		if got := address(b.prepare(spec(id, running...))); got != "10.213.1"+want {
			t.Fatalf("%s has the address %s, want %s", id, got, want)
		}
	}
	stop := func(ids ...isolate.ID) {
		for _, id := range ids {
			b.must(b.Cleanup(t.Context(), id))
		}
	}
	restartDaemon()
	start("db-a", ".2")
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if err := b.Prepare(ctx, spec("db-b")); !errors.Is(err, context.Canceled) {
		t.Fatalf("got %v, want to wait for the address of the exited container", err)
	}
	start("db-b", ".3", "db-a") // a start-first update
	stop("db-a", "db-b")
	restartDaemon()
	start("web-a", ".4")
	start("db-c", ".3")
	start("old-a", ".5")
	start("first", ".6")
	stop("db-c", "web-a", "old-a")
	removed = "old"
	start("second", ".5")
	start("third", ".2") // the block is full, so the least recently used reservations yield
	start("fourth", ".3")
	start("web-b", ".4")
}
