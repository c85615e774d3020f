package network_test

import (
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"muster/isolate"
	"muster/isolate/network"
	"muster/isolate/network/cluster"
	"muster/offers/mesos"
)

func (b *bench) subnetSpec(name, value string, privileged bool) *isolate.Spec {
	spec := b.spec("c", named(name))
	spec.Privileged = privileged
	label := &mesos.Label{Key: new(network.SubnetLabel), Value: &value}
	spec.Container.NetworkInfos[0].Labels = &mesos.Labels{Labels: []*mesos.Label{label}}
	return spec
}

func TestSubnetIsRequestedFromTheLeaderAndSurvivesRestart(t *testing.T) {
	b := newClusterBench(t, time.Hour)
	b.cfg.PortWait = 30 * time.Second
	b.Step = b.open()
	b.must(b.grantBlock())
	kernel, granted := b.Cluster(), make(chan error, 1)
	_, requested := kernel.Requirements()
	go func() {
		<-requested
		granted <- kernel.Apply(cluster.Spec{
			Address:    netip.MustParseAddr("10.213.1.1"),
			Blocks:     []netip.Prefix{netip.MustParsePrefix("10.213.1.0/24"), netip.MustParsePrefix("10.213.7.0/24")},
			TaskRanges: []netip.Prefix{netip.MustParsePrefix("10.213.0.0/16")},
		})
	}()
	expectSubnet := func() {
		t.Helper()
		spec := b.subnetSpec(network.Name, "true", true)
		if b.prepare(spec); !slices.Contains(spec.Env, "MUSTER_SUBNET=10.213.7.0/24") {
			t.Fatalf("environment = %q, want the second block", spec.Env)
		}
	}
	expectSubnet()
	b.must(<-granted)
	b.Step = b.open()
	expectSubnet()
}

func TestSubnetErrors(t *testing.T) {
	b := newClusterBench(t, time.Hour)
	b.cfg.PortWait = time.Millisecond
	b.Step = b.open()
	expect := func(spec *isolate.Spec, want string) {
		t.Helper()
		if err := b.Prepare(t.Context(), spec); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want an error with %q", err, want)
		}
	}
	expect(b.subnetSpec(network.Name, "yes", true), `label muster.subnet: "yes" is neither`)
	expect(b.subnetSpec("other", "true", true), `network "other" has no routed subnets`)
	expect(b.subnetSpec(network.Name, "true", false), "only a privileged container")
	expect(b.subnetSpec(network.Name, "true", true), "the leader has not assigned")
	b.cfg.Cluster = false
	b.Step = b.open()
	expect(b.subnetSpec(network.Name, "true", true), "the cluster network is off")
}
