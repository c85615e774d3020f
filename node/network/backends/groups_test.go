package backends

import (
	"net/netip"
	"slices"
	"testing"

	"muster/offers/acl"
	"muster/offers/tenant"
)

func TestIsolationLimitsAllowFrom(t *testing.T) {
	isolated := tenant.Settings{ID: "/shop", Isolated: new(true)}
	opened := tenant.Settings{ID: "/shop", Isolated: new(true), Allow: []tenant.Allowance{tenant.OutsideClients}}
	for _, c := range []struct {
		group     tenant.Settings
		own, want []string
		problems  int
	}{
		{group: tenant.Settings{ID: "/shop"}},
		{group: tenant.Settings{ID: "/sho", Isolated: new(true)}},
		{isolated, nil, []string{"/shop"}, 1},
		{isolated, []string{"/"}, []string{"/shop"}, 1},
		{isolated, []string{"/shopping", "/shop/web"}, []string{"/shop/web"}, 1},
		{isolated, []string{"/admin"}, []string{"/shop/db"}, 1},
		{opened, nil, []string{"/shop"}, 1},
		{opened, []string{"/admin"}, []string{"/admin"}, 1},
	} {
		in := input(t, acl.BuiltInPrincipal, running("outside", onHost, hostPort))
		in.Groups, in.Definitions[0].AllowFrom = tenant.Groups{c.group.ID: c.group}, c.own
		built, problems := build(in)
		if got := built["db.shop.muster"].AllowFrom; !slices.Equal(got, c.want) || len(problems) != c.problems {
			t.Errorf("%+v: got allowFrom %v and the problems %v", c, got, problems)
		}
	}
}

func TestConfinedNodeReportsOnlyAddressesInItsBlocks(t *testing.T) {
	for network, want := range map[string]string{
		`name:"muster" ip_addresses{ip_address:"10.213.0.7"}`: "10.213.0.7",
		`name:"muster" ip_addresses{ip_address:"10.213.1.7"}`: "10.213.0.1",
		`name:"calico" ip_addresses{ip_address:"10.213.1.7"}`: "10.213.0.1",
	} {
		in := input(t, acl.BuiltInPrincipal, running("inside", network, containerPort))
		host := in.Hosts["inside"]
		host.Confined = true
		in.Hosts["inside"] = host
		built, _ := build(in)
		if got := built["db.shop.muster"].Backends[0].Address; got != netip.MustParseAddr(want) {
			t.Errorf("%s: the backend is at %s, want %s", network, got, want)
		}
	}
}

func TestServiceOfAFormerTeamStaysIsolatedUntilAnAdminOpensIt(t *testing.T) {
	in := input(t, acl.BuiltInPrincipal)
	in.Definitions[0].Team = "/shop"
	if built, _ := build(in); !slices.Equal(built["db.shop.muster"].AllowFrom, []string{"/shop"}) {
		t.Errorf("got allowFrom %v, want the team", built["db.shop.muster"].AllowFrom)
	}
	in.Groups = tenant.Groups{"/shop": {ID: "/shop", Isolated: new(false)}}
	if built, _ := build(in); len(built["db.shop.muster"].AllowFrom) > 0 {
		t.Errorf("got allowFrom %v, want none", built["db.shop.muster"].AllowFrom)
	}
}

func TestComposeServicesOfFormerTenantsAreMarked(t *testing.T) {
	in := input(t, acl.BuiltInPrincipal)
	in.Definitions[0].ComposeLabels = map[string]string{"muster.compose.project": "shop"}
	in.Definitions[0].WasTenant = true
	if built, _ := build(in); !built["db.shop.muster"].Compose.Tenant {
		t.Error("Tenant is not set")
	}
}

func TestComposeServicesOfTenantsAreMarked(t *testing.T) {
	for group, want := range map[string]bool{"/shop": true, "/blog": false} {
		in := input(t, acl.BuiltInPrincipal)
		in.Grants = acl.Grants{"ann": {Role: acl.Deployer, Group: group}}
		in.Definitions[0].ComposeLabels = map[string]string{"muster.compose.project": "shop"}
		if built, _ := build(in); built["db.shop.muster"].Compose.Tenant != want {
			t.Errorf("with a deployer of %s, Tenant is not %v", group, want)
		}
	}
}

func TestTasksWithoutTheirEgressRulesAreReported(t *testing.T) {
	const bridged = `name:"muster" ip_addresses{ip_address:"10.213.0.7"}`
	for network, want := range map[string]int{bridged: 0, onHost: 1} {
		in := input(t, acl.BuiltInPrincipal, running("inside", network, hostPort))
		in.Groups = tenant.Groups{"/shop": {ID: "/shop", Egress: []string{"none"}}}
		if _, problems := build(in); len(problems) != want {
			t.Errorf("%s: got %v, want %d problems", network, problems, want)
		}
	}
}

func TestDefaultIsolationReportsNoProblemOutsideTheClusterNetwork(t *testing.T) {
	in := input(t, acl.BuiltInPrincipal, running("outside", onHost, hostPort))
	in.Grants = acl.Grants{"ann": {Role: acl.Deployer, Group: "/shop"}}
	built, problems := build(in)
	if got := built["db.shop.muster"].AllowFrom; !slices.Equal(got, []string{"/shop"}) || len(problems) > 0 {
		t.Errorf("got allowFrom %v and the problems %v", got, problems)
	}
}
