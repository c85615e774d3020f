package groups

import (
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"

	"muster/node/feature/featuretest"
	"muster/node/limits"
	"muster/offers/acl"
	"muster/offers/registry"
	"muster/offers/registry/gate"
	"muster/offers/tenant"
)

func send(serve func(*http.Request) (any, error), id, body string) error {
	r := httptest.NewRequest(http.MethodPut, tenant.Path+id, strings.NewReader(body))
	r.SetPathValue("id", id[1:])
	_, err := serve(r)
	return err
}

func newLeadingFeature(t *testing.T) *Feature {
	f := New(Config{Terms: featuretest.Leading(t, featuretest.NewLog()), Secured: func() bool { return true }})
	f.ledger = tenant.NewLedger(new(sync.Mutex))
	return f
}

func newUpgradedFeature(t *testing.T) *Feature {
	f := newLeadingFeature(t)
	if err := f.cfg.Terms.Current().Commit(t.Context(), registry.RaiseFormatOp(gate.Current)); err != nil {
		t.Fatal(err)
	}
	return f
}

func TestNestedSettingsStayWithinTheOutermostOnes(t *testing.T) {
	f := newUpgradedFeature(t)
	admin := f.servePut
	deployer, remove := f.servePutSubgroup, f.serveDeleteSubgroup
	for _, c := range []struct {
		serve          func(*http.Request) (any, error)
		id, body, want string
	}{
		{admin, "/shop/eu", `{"quota":{"cpus":2}}`, "<nil>"},
		{deployer, "/shop/eu", `{}`, "are not nested"},
		{remove, "/shop/eu", "", "are not nested"},
		{admin, "/shop", `{"quota":{"cpus":4}}`, "<nil>"},
		{deployer, "/shop/eu", `{"quota":{"cpus":5}}`, "quota.cpus: got 5, expected at most the 4 of group /shop"},
		{deployer, "/shop/eu", `{"quota":{"cpus":4},"isolated":true}`, "<nil>"},
		{admin, "/shop", `{"quota":{"cpus":3}}`, "<nil>"},
		{deployer, "/shop/eu", `{"quota":{"cpus":4}}`, "<nil>"},
		{deployer, "/shop/eu", `{"pools":["gpu"]}`, "pools: the settings of /shop/eu are nested"},
		{deployer, "/shop/eu", `{"allow":["host-network"]}`, "allow: the settings"},
		{deployer, "/shop/eu", `{"egress":["none"]}`, "egress: the settings"},
		{admin, "/shop/eu", `{"weight":2}`, "weight: the settings"},
		{remove, "/shop/eu", "", "<nil>"},
		{remove, "/shop/eu", "", "has no settings"},
		{deployer, "/bank/eu", `{"quota":{"cpus":2}}`, "<nil>"},
		{admin, "/bank/eu", `{"isolated":true}`, "<nil>"},
		{deployer, "/bank/eu", `{}`, "are not nested"},
		{admin, "/bank", `{}`, "cannot be nested"},
	} {
		if got := fmt.Sprint(send(c.serve, c.id, c.body)); !strings.Contains(got, c.want) {
			t.Errorf("%s %s: got %s, want %q", c.id, c.body, got, c.want)
		}
	}
}

func TestNestedSettingsNeedTheFinishedUpgrade(t *testing.T) {
	if err := send(newLeadingFeature(t).servePutSubgroup, "/shop/eu", "{}"); !errors.Is(err, gate.ErrUnfinished) {
		t.Errorf("got %v", err)
	}
}

func TestGroupHasALimitedNumberOfSubgroupsWithSettings(t *testing.T) {
	f := newUpgradedFeature(t)
	for n := range limits.Subgroups.Share + 1 {
		if err := send(f.servePutSubgroup, fmt.Sprint("/shop/p", n), "{}"); (err == nil) != (n < limits.Subgroups.Share) {
			t.Fatalf("subgroup %d: got %v", n, err)
		}
	}
	if err := errors.Join(send(f.servePutSubgroup, "/shop/p0", "{}"), send(f.servePutSubgroup, "/bank/p0", "{}")); err != nil {
		t.Error(err)
	}
}

func TestOnlyAdminsAndEnclosingDeployersMayChangeASubgroup(t *testing.T) {
	f := &Feature{cfg: Config{ACLs: (*acl.Rules)(nil).WithUsers(acl.Grants{
		"admin":      {Role: acl.Admin},
		"enclosing":  {Role: acl.Deployer, Group: "/shop"},
		"own":        {Role: acl.Deployer, Group: "/shop/eu"},
		"other team": {Role: acl.Deployer, Group: "/sho"},
		"no group":   {Role: acl.Deployer},
		"viewer":     {Role: acl.Viewer, Group: "/shop"},
	})}}
	r := httptest.NewRequest(http.MethodPut, tenant.SubgroupPath+"/shop/eu", nil)
	r.SetPathValue("id", "shop/eu")
	for user, allowed := range map[string]bool{
		"admin": true, "enclosing": true, "own": false, "other team": false, "no group": false, "viewer": false,
	} {
		if err := f.subgroupRoute(http.MethodPut, f.servePutSubgroup).Authorize(r, user); (err == nil) != allowed {
			t.Errorf("%s: got %v, want allowed = %t", user, err, allowed)
		}
	}
}

func TestProjectNeedsATeamAndIsKnownToAllNodes(t *testing.T) {
	f := newUpgradedFeature(t)
	if err := send(f.servePut, "/shop/prod", `{"project":true}`); !strings.Contains(fmt.Sprint(err), "not inside a team") {
		t.Errorf("without a team: got %v", err)
	}
	if err := send(f.servePut, "/shop", `{}`); err != nil {
		t.Fatal(err)
	}
	f.invalidate()
	if err := send(f.servePutSubgroup, "/shop/prod", `{"project":true}`); err != nil {
		t.Fatal(err)
	}
	f.invalidate()
	if d, _ := f.serveAllowances(nil); d.(tenant.Directory).TeamOfProject("/shop/prod") != "/shop" {
		t.Errorf("the nodes get %+v", d)
	}
}
