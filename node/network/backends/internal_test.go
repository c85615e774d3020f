package backends

import (
	"path"
	"slices"
	"testing"

	"muster/node/frameworks/services"
	"muster/offers/acl"
	"muster/offers/extension/composelabel"
)

func TestInternalServiceAdmitsTheProjectsInItsNetworks(t *testing.T) {
	member := func(id, networks string) services.NetworkDefinition {
		labels := map[string]string{composelabel.Project: path.Dir(id)[1:], composelabel.Networks: networks}
		return services.NetworkDefinition{ID: id, ComposeLabels: labels}
	}
	for _, c := range []struct {
		allowAll        bool
		allowFrom, want []string
	}{
		{want: []string{"/backup", "/pay"}},
		{allowFrom: []string{"/monitoring"}, want: []string{"/monitoring"}},
		{allowAll: true},
	} {
		db := member("/pay/db", "back")
		db.ComposeLabels[composelabel.Internal] = "true"
		db.AllowAll, db.AllowFrom = c.allowAll, c.allowFrom
		in := Catalog{
			Definitions: []services.NetworkDefinition{
				member("/backup/agent", "back"), member("/blog/web", "front"), db, member("/team/forged", "back"),
			},
			Grants: acl.Grants{"team": {Role: acl.Deployer, Group: "/team"}},
		}
		got := in.declaredServices()["db.pay.muster"]
		if isDefault := !c.allowAll && c.allowFrom == nil; got.Compose.MembersOnly != isDefault {
			t.Errorf("%+v: got %+v", c, got.Compose)
		}
		if !slices.Equal(got.AllowFrom, c.want) {
			t.Errorf("%+v: got allowFrom %v", c, got.AllowFrom)
		}
	}
}
