package marathon

import (
	"testing"

	"muster/node/frameworks/placement"
	"muster/node/frameworks/placement/placementtest"
	"muster/node/secrets/catalog"
	"muster/offers/acl"
	"muster/offers/tenant"
)

// projectAPI returns an API whose caller is a deployer in /shop/prod. The nodes have a secret_dir.
func projectAPI(t *testing.T, isProject bool) *API {
	groups := tenant.Groups{"/shop": {ID: "/shop"}, "/shop/prod": {ID: "/shop/prod", Nested: true, Project: isProject}}
	scopes := map[string]string{"/shop/key": "/shop", "/shop/test-key": "/shop/staging", "/shop/staging/key": "/shop"}
	api, _ := startAPIWithPolicy(t, nil, placementtest.Policy(&placementtest.Cluster{
		Tenants: func() tenant.Directory { return tenant.NewDirectory(groups, nil) },
		LookupPushed: func(name string) placement.PushedImage {
			return placement.PushedImage{Digest: "one", ShortName: name == "shop/web:1"}
		},
		Secrets: func(kind catalog.Kind, name string) (catalog.Item, bool) {
			if scopes[name] == "" {
				return catalog.Item{}, false
			}
			return catalog.Item{
				Kind: kind, Name: name, Scope: catalog.Scope{Group: scopes[name]},
				Current: 1, Versions: []catalog.Version{{Number: 1}},
			}, true
		},
		HasSecretDir: func() bool { return true },
	}))
	api.info.ACLs = fakeACLs{grant: acl.Grant{Role: acl.Deployer, Group: "/shop/prod"}}
	return api
}

func TestProjectUsesTheSecretsAndImagesOfItsTeam(t *testing.T) {
	withSecret := func(source string) string {
		return teamApp("prod/web", "x", `,"env":{"K":{"secret":"k"}},"secrets":{"k":{"source":"`+source+`"}}`)
	}
	for _, c := range []struct {
		isProject bool
		app       string
		code      int
		want      string
	}{
		{true, withSecret("/shop/key"), 200, `"resolvedVersion":1`},
		{true, withSecret("/shop/test-key"), 422, "limited to group /shop/staging"},
		{true, withSecret("/shop/staging/key"), 403, "outside the group"},
		{true, withSecret("/shop/in-secret-dir"), 403, "the cluster does not store"},
		{true, teamApp("prod/web", "web:1", ""), 200, `"shop/web:1"`},
		{true, teamApp("staging/web", "x", ""), 403, "limited to group /shop/prod"},
		{false, withSecret("/shop/key"), 403, "muster group set /shop/prod --project"},
		{false, teamApp("prod/web", "web:1", ""), 200, `"web:1"`},
	} {
		request := exchange{deployFiles + "&dryRun=true&embed=changes", "[" + c.app + "]", c.code, c.want}
		expect(t, projectAPI(t, c.isProject), request)
	}
}
