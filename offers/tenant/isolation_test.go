package tenant

import (
	"strings"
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
