package migrate

import (
	"testing"

	"muster/offers/acl"
	"muster/offers/registry"
	"muster/offers/tenant"
)

func TestServicesOfTeamsKeepTheirClients(t *testing.T) {
	entries := []*registry.Entry{
		put(tenant.Store, "/bank", []byte(`{"id":"/bank","isolated":true}`)),
		put(tenant.Store, "/mall", []byte(`{"id":"/mall","isolated":true,"allow":["outside-clients"]}`)),
	}
	for name, group := range map[string]string{"a": "/shop", "b": "/bank", "c": "/bank/eu", "d": "/mall/eu"} {
		entries = append(entries, put(acl.UsersStore, name, []byte(`{"role":"deployer","group":"`+group+`"}`)))
	}
	pin := pinOpenTeams(stateWith(t, entries...))
	for app, want := range map[string]string{
		`{"id":"/shop/db"}`:                            `{"allowAll":true,"id":"/shop/db"}`,
		`{"id":"/shop/db","allowFrom":["/blog"]}`:      "",
		`{"id":"/blog/db"}`:                            "",
		`{"id":"/bank/db"}`:                            "",
		`{"id":"/bank/eu/db"}`:                         `{"allowAll":true,"id":"/bank/eu/db"}`,
		`{"id":"/mall/db"}`:                            "",
		`{"id":"/mall/db","allowAll":true}`:            `{"allowAll":false,"allowFrom":["/mall"],"id":"/mall/db"}`,
		`{"id":"/mall/eu/db"}`:                         `{"allowAll":false,"allowFrom":["/mall"],"id":"/mall/eu/db"}`,
		`{"id":"/mall/eu/db","publish":[{"port":80}]}`: `{"allowAll":false,"id":"/mall/eu/db","publish":[{"port":80}]}`,
		`null`: "",
	} {
		if got := string(pin([]byte(app))); got != want {
			t.Errorf("%s became %q, want %q", app, got, want)
		}
	}
}
