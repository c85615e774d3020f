package tenant

import (
	"fmt"
	"strings"
	"sync"
	"testing"

	"muster/offers/acl"
)

func TestTeamsAreIsolatedByDefault(t *testing.T) {
	users := acl.Grants{
		"ann": {Role: acl.Deployer, Group: "/shop"}, "bob": {Role: acl.Deployer, Group: "/shop/eu"},
		"eve": {Role: acl.Viewer, Group: "/blog"},
	}
	off, strict := Settings{Isolated: new(false)}, Settings{Isolated: new(true)}
	opened := Settings{Isolated: new(true), Allow: []Allowance{OutsideClients}}
	for _, c := range []struct {
		shop               Settings
		service, allowFrom string
		allowAll           bool
		want               string
	}{
		{service: "/shop/db", want: "/shop"},
		{service: "/shop/us/db", want: "/shop"},
		{service: "/shop/eu/db", want: "/shop/eu"},
		{service: "/blog/db"},
		{service: "/shop/db", allowFrom: "/blog", want: "/blog"},
		{service: "/shop/db", allowAll: true},
		{shop: off, service: "/shop/db"},
		{shop: off, service: "/shop/eu/db"},
		{shop: off, service: "/shop/db", allowFrom: "/blog", want: "/blog"},
		{shop: strict, service: "/shop/db", allowAll: true, want: "/shop"},
		{shop: strict, service: "/shop/eu/db", want: "/shop/eu"},
		{shop: strict, service: "/shop/eu/db", allowAll: true, want: "/shop"},
		{shop: strict, service: "/shop/eu/db", allowFrom: "/blog /shop/web", want: "/shop/web"},
		{shop: opened, service: "/shop/db", allowAll: true},
	} {
		c.shop.ID = "/shop"
		isolation := NewDirectory(Groups{"/shop": c.shop}, users).IsolationOf(c.service)
		got := isolation.LimitClients(c.service, strings.Fields(c.allowFrom), c.allowAll)
		if strings.Join(got, " ") != c.want {
			t.Errorf("%+v: got allowFrom %q", c, got)
		}
	}
}

func TestNestedSettingsOnlyNarrow(t *testing.T) {
	d := NewDirectory(Groups{
		"/bank":      {ID: "/bank", Isolated: new(true), Quota: Quota{"cpus": 2, "mem": 100}},
		"/bank/test": {ID: "/bank/test", Isolated: new(false), Quota: Quota{"cpus": 1}, Nested: true},
		"/shop/prod": {ID: "/shop/prod", Isolated: new(true), Nested: true},
	}, acl.Grants{"ann": {Role: acl.Deployer, Group: "/shop"}})
	for service, want := range map[string]string{"/bank/test/db": "/bank", "/shop/prod/db": "/shop/prod"} {
		for _, allowAll := range []bool{false, true} {
			if got := d.IsolationOf(service).LimitClients(service, nil, allowAll); strings.Join(got, " ") != want {
				t.Errorf("%s with allowAll %v admits %q, want %s", service, allowAll, got, want)
			}
		}
	}
	if i := d.IsolationOf("/shop/prod/db"); !i.Excludes("/shop/test") || i.Excludes("/shop/prod") {
		t.Errorf("%+v does not separate the projects", i)
	}
	if share := d.ShareOf("/shop/prod/db"); share != "/shop" || len(d.Tenants) != 2 {
		t.Errorf("a subgroup has become a tenant: got the share %s and the tenants %q", share, d.Tenants)
	}

	ledger := NewLedger(new(sync.Mutex))
	for _, c := range []struct {
		path      string
		cpus, mem float64
		deniedBy  string
	}{
		{"/bank/test/a", 1, 10, ""},
		{"/bank/test/b", 0.5, 10, "/bank/test "},
		{"/bank/web", 1, 80, ""},
		{"/bank/test/c", 0, 20, "/bank "},
	} {
		err := ledger.Charge(d.Settings.QuotasOf(c.path), Account{Path: c.path}, NewAmounts(c.cpus, c.mem, 0, 0))
		if (err == nil) != (c.deniedBy == "") || !strings.Contains(fmt.Sprint(err), c.deniedBy) {
			t.Errorf("%+v: got %v", c, err)
		}
	}
}
