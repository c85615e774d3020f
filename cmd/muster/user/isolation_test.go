package user

import (
	"strings"
	"testing"

	"muster/offers/tenant"
)

func TestFirstDeployerNamesTheAffectedServices(t *testing.T) {
	services := []serviceClients{
		{ID: "/shop/db"}, {ID: "/shop/web", AllowAll: true}, {ID: "/shop/api", AllowFrom: []string{"/"}}, {ID: "/blog/db"},
	}
	for want, settings := range map[string]tenant.Groups{
		"isolate /shop, and cut off the clients outside of it from /shop/db": nil,
		"": {"/shop": {ID: "/shop", Isolated: new(false)}},
	} {
		effects := describeNewTeam(tenant.NewDirectory(settings, nil), "/shop", services)
		if got, _, _ := strings.Cut(strings.Join(effects, "\n"), " ("); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
