package network

import (
	"context"
	"errors"
	"net/netip"
	"reflect"
	"testing"
	"testing/synctest"
	"time"

	"muster/isolate/egress"
	"muster/node/netmap"
	"muster/node/network/rules"
	"muster/offers/acl"
	"muster/offers/tenant"
)

func TestEgressPolicyAppliesToTenants(t *testing.T) {
	m := &netmap.Map{Groups: map[string]*netmap.Group{"/shop": {}, "/infra": {HostNetwork: true}}}
	users := acl.Grants{"ann": {Role: acl.Deployer, Group: "/a"}, "bob": {Role: acl.Deployer, Group: "/shop/b"}}
	for _, c := range []struct {
		workload string
		secured  bool
		want     *egress.Policy
	}{
		{"/ab/web", true, nil},
		{"/a/web", false, &egress.Policy{Group: "/a"}},
		{"/a/web", true, &egress.Policy{Group: "/a", DenyLocal: true, FilterLinkLocal: true}},
		{"/shop/x/web", false, &egress.Policy{Group: "/shop", DenyLocal: true}},
		{"/shop/b/web", false, &egress.Policy{Group: "/shop/b", DenyLocal: true}},
		{"/infra/web", true, &egress.Policy{Group: "/infra"}},
	} {
		if got := egressPolicy(m, users, c.secured, c.workload); !reflect.DeepEqual(got, c.want) {
			t.Errorf("%s, secured %v: got %+v, want %+v", c.workload, c.secured, got, c.want)
		}
	}
}

func TestEgressRulesLetDownloadsReachTasksButNotTheNode(t *testing.T) {
	// The loopback address stands for the node's own address in the cluster network.
	tasks := []netip.Prefix{netip.MustParsePrefix("203.0.113.0/24"), netip.MustParsePrefix("127.0.0.0/24")}
	listed := listedDestinations(&netmap.Map{Ranges: netmap.Ranges{Tasks: tasks}}, netmap.Group{Egress: []string{"10.0.0.1"}})
	for to, want := range map[string]bool{"10.0.0.1:80": true, "10.0.0.2:80": false, "203.0.113.7:80": true, "127.0.0.1:80": false} {
		if listed(netip.MustParseAddrPort(to)) != want {
			t.Errorf("%s: got %t", to, !want)
		}
	}
}

func TestTaskWithEgressRulesWaitsForAMapThatHasThem(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		allowing := func(to string) *netmap.Map {
			return &netmap.Map{Groups: map[string]*netmap.Group{"/shop": {Egress: []string{to}}}}
		}
		f := &Feature{Local: NewLocalMap(allowing("internet")), follower: &Follower{}}
		fetch := func(context.Context, tenant.Directory) tenant.Directory {
			return tenant.Directory{Settings: tenant.Groups{"/shop": {Egress: []string{"none"}}}}
		}
		expect := func(workload string, want error) {
			t.Helper()
			if err := f.AwaitEgress(t.Context(), workload, fetch); !errors.Is(err, want) {
				t.Errorf("%s: got %v, want %v", workload, err, want)
			}
		}
		expect("/other/web", nil)
		expect("/shop/web", errNoEgressFilter)
		f.rules = &rules.Updater{}
		expect("/shop/web", context.DeadlineExceeded)
		time.AfterFunc(30*time.Second, func() { f.Local.Set(allowing("none")) })
		expect("/shop/web", nil)
	})
}

func TestLinkLocalAddressesOpenOnlyByNameOrWithTheHostNetwork(t *testing.T) {
	for _, c := range []struct {
		group    netmap.Group
		filtered bool
	}{
		{netmap.Group{}, true},
		{netmap.Group{HostNetwork: true}, false},
		{netmap.Group{Egress: []string{"0.0.0.0/0", "fd00::/8", "internet"}}, true},
		{netmap.Group{Egress: []string{"internet", "169.254.7.7:80"}}, false},
		{netmap.Group{Egress: []string{"fd00:ec2::254"}}, false},
	} {
		m := &netmap.Map{Groups: map[string]*netmap.Group{"/shop": &c.group}}
		if egressPolicy(m, nil, true, "/shop/web").FilterLinkLocal != c.filtered {
			t.Errorf("%+v: FilterLinkLocal is not %v", c.group, c.filtered)
		}
		if egressPolicy(m, nil, false, "/shop/web").FilterLinkLocal {
			t.Errorf("%+v: FilterLinkLocal is set in a cluster that is not secured", c.group)
		}
	}
}

func TestServiceOfAFormerTeamKeepsItsLimits(t *testing.T) {
	m := &netmap.Map{Services: map[string]*netmap.Service{"web.shop.muster": {ID: "/shop/web", Team: "/shop"}}}
	if got := egressPolicy(m, nil, true, "/shop/web"); got == nil || !got.FilterLinkLocal || !got.DenyLocal {
		t.Errorf("got %+v, want link-local addresses to stay closed", got)
	}
}
