package placement

import (
	"testing"

	"muster/node/frameworks/definition"
	"muster/node/secrets/catalog"
	"muster/offers/tenant"
)

func TestGroupNamesOnlyItsOwnSecretsInRoutes(t *testing.T) {
	policy := policyWithGroups(tenant.NewDirectory(tenant.Groups{"/shop": {ID: "/shop"}}, nil))
	defaults := GroupDefaults{Policy: policy, Home: "/shop", Path: "/shop/web"}
	for _, field := range []catalog.RouteField{catalog.CertificateField, catalog.PasswordField} {
		for source, want := range map[string]string{
			"x": "/shop/x", "shop/x": "/shop/x", "/shop/a/x": "/shop/a/x",
			"/bank/x": "", "/x": "", "/shopping/x": "", "../bank/x": "", "/shop/../bank/x": "",
		} {
			a := parseInShop(t, `"container":{"docker":{"image":"x"},"portMappings":[{"containerPort":80}]},
				"expose":[{"host":"a.test","`+string(field)+`":"`+source+`"}]`)
			a.Networks = []definition.Network{{Mode: definition.BridgeNetwork}}
			a, _ = defaults.Apply(a)

			got := ""
			err := policy.CheckConfined("/shop", a.ID, a, "")
			if err == nil {
				got = routeSecretsOf(a)[0].source
			}
			if got != want {
				t.Errorf("%s: %s: got %q, %v; want %q", field, source, got, err, want)
			}
		}
	}
}
