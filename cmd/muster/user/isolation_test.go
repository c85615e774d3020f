package user

import (
	"strings"
	"testing"

	"muster/offers/acl"
	"muster/offers/tenant"
)

func TestFirstAndLastDeployerNameTheAffectedServices(t *testing.T) {
	services := []serviceClients{
		{ID: "/shop/db"}, {ID: "/shop/web", AllowAll: true}, {ID: "/shop/api", AllowFrom: []string{"/"}}, {ID: "/blog/db"},
	}
	team := acl.Grants{"ann": {Role: acl.Deployer, Group: "/shop"}}
	open := tenant.Groups{"/shop": {ID: "/shop", Isolated: new(false)}}
	for _, c := range []struct {
		settings      tenant.Groups
		before, after acl.Grants
		want          string
	}{
		{after: team, want: "isolate /shop, and cut off the clients outside of it from /shop/db"},
		{before: team, want: "open /shop/db to clients outside of /shop, which loses its last deployer"},
		{settings: open, after: team},
	} {
		before, after := tenant.NewDirectory(c.settings, c.before), tenant.NewDirectory(c.settings, c.after)
		got, _, _ := strings.Cut(strings.Join(compareIsolation(before, after, services), "\n"), " (")
		if got != c.want {
			t.Errorf("got %q, want %q", got, c.want)
		}
	}
}
