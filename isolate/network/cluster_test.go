package network_test

import (
	"context"
	"errors"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"muster/isolate"
	"muster/isolate/network"
	"muster/isolate/network/cluster"
)

// newClusterBench returns a test fixture whose node is in the cluster network, but has no address block yet.
func newClusterBench(t *testing.T, blockWait time.Duration) *bench {
	b := newBench(t)
	b.cfg.Cluster, b.cfg.BlockWait = true, blockWait
	b.Step = b.open()
	t.Cleanup(func() { b.must(cluster.Remove(b.cfg.Dir)) })
	return b
}

func (b *bench) grantBlock() error {
	return b.Cluster().Apply(cluster.Spec{
		Address:    netip.MustParseAddr("10.213.1.1"),
		Blocks:     []netip.Prefix{netip.MustParsePrefix("10.213.1.0/24")},
		TaskRanges: []netip.Prefix{netip.MustParsePrefix("10.213.0.0/16")},
	})
}

func TestFirstContainerWaitsForTheBlock(t *testing.T) {
	b := newClusterBench(t, time.Hour)
	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Millisecond)
	defer cancel()
	if err := b.Prepare(ctx, b.spec("c", named(network.Name))); !errors.Is(err, context.DeadlineExceeded) {
		t.Fatalf("without a block: got %v, want the context's error", err)
	}
	granted := make(chan error, 1)
	go func() { granted <- b.grantBlock() }()
	got := address(b.prepare(b.spec("c", named(network.Name))))
	b.must(<-granted)
	if got != "10.213.1.2" {
		t.Errorf("address = %s, want 10.213.1.2", got)
	}
}

func TestContainersUseTheSubnetUntilThereIsABlock(t *testing.T) {
	b := newClusterBench(t, time.Millisecond)
	expect := func(id, want string) {
		t.Helper()
		if got := address(b.prepare(b.spec(isolate.ID(id), named(network.Name)))); got != want {
			t.Errorf("container %s has address %s, want %s", id, got, want)
		}
	}
	expect("old", "172.30.0.2")
	if !strings.Contains(b.log.String(), "no address in the cluster network") {
		t.Errorf("the fallback was not logged: %s", b.log.String())
	}
	b.must(b.grantBlock())
	expect("new", "10.213.1.2")

	var gateways []string
	b.cfg.Resolver = func(gateway netip.Addr) netip.Addr {
		gateways = append(gateways, gateway.String())
		return gateway
	}
	b.Step = b.open()
	if slices.Sort(gateways); !slices.Equal(gateways, []string{"10.213.1.1", "172.30.0.1"}) {
		t.Errorf("after a restart, DNS is served at %v, want both gateways", gateways)
	}
	b.must(b.grantBlock())
	expect("old", "172.30.0.2")
	expect("new", "10.213.1.2")
	expect("newer", "10.213.1.3")
}

func TestExplicitSubnetOverridesTheBlock(t *testing.T) {
	b := newClusterBench(t, time.Hour)
	b.cfg.Subnet = "10.77.0.0/24"
	b.Step = b.open()
	b.must(b.grantBlock())
	if got := address(b.prepare(b.spec("c", named(network.Name)))); got != "10.77.0.2" {
		t.Errorf("address = %s, want 10.77.0.2", got)
	}
}

func TestDefaultHostnameContainsTheClusterAddress(t *testing.T) {
	b := newClusterBench(t, time.Hour)
	b.must(b.grantBlock())
	unnamed, db := b.spec("4f9c21aa-0000", named(network.Name)), b.spec("c", named(network.Name))
	db.Hostname = "db"
	b.prepare(unnamed)
	b.prepare(db)
	if unnamed.Hostname != "4f9c21aa-10-213-1-2" || db.Hostname != "db" {
		t.Errorf("got the host names %q and %q", unnamed.Hostname, db.Hostname)
	}
}
