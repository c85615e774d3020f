package network

import (
	"reflect"
	"testing"

	"muster/isolate/egress"
	"muster/node/netmap"
	"muster/offers/acl"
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
		{"/a/web", true, &egress.Policy{Group: "/a", DenyLocal: true}},
		{"/shop/x/web", false, &egress.Policy{Group: "/shop", DenyLocal: true}},
		{"/shop/b/web", false, &egress.Policy{Group: "/shop/b", DenyLocal: true}},
		{"/infra/web", true, &egress.Policy{Group: "/infra"}},
	} {
		if got := egressPolicy(m, users, c.secured, c.workload); !reflect.DeepEqual(got, c.want) {
			t.Errorf("%s, secured %v: got %+v, want %+v", c.workload, c.secured, got, c.want)
		}
	}
}
