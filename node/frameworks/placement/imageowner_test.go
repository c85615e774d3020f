package placement

import (
	"testing"

	"muster/node/frameworks/definition"
	"muster/offers/tenant"
)

func TestImageOfTenantGetsNoOutsideAccessUnderPublicName(t *testing.T) {
	define := func(image string, privileged bool) *definition.App {
		docker := map[string]any{"image": image, "privileged": privileged}
		a, err := definition.Fields{"id": "/x", "container": map[string]any{"type": "DOCKER", "docker": docker}}.New()
		if err != nil {
			t.Fatal(err)
		}
		return a
	}
	plain, privileged := define("grafana/loki:3", false), define("grafana/loki:3", true)
	withSecret := *privileged
	withSecret.Secrets = map[string]definition.Secret{"key": {Source: "/bank/key"}}
	withWildcard := *plain
	withWildcard.Expose = []definition.Expose{{Host: "*.example.com"}}
	for name, c := range map[string]struct {
		path            string
		previous, next  *definition.App
		warns, rejected bool
	}{
		"new":            {"/infra/x", nil, privileged, false, true},
		"full name":      {"/infra/x", nil, define("docker.io/grafana/loki:3", true), false, true},
		"gains access":   {"/infra/x", plain, privileged, false, true},
		"had the access": {"/infra/x", privileged, privileged, true, false},
		"gains more":     {"/infra/x", privileged, &withSecret, false, true},
		"gains a name":   {"/infra/x", plain, &withWildcard, false, true},
		"loses some":     {"/infra/x", &withSecret, privileged, true, false},
		"no more access": {"/infra/x", nil, plain, true, false},
		"in the group":   {"/grafana/x", nil, privileged, false, false},
		"not pushed":     {"/infra/x", nil, define("grafana/grafana:11", true), false, false},
		"public":         {"/infra/x", nil, define("registry-1.docker.io/grafana/loki:3", true), false, false},
		"deleted":        {"/infra/x", privileged, nil, false, false},
	} {
		cluster := testCluster{
			pushed: "loki", directory: tenant.Directory{Tenants: []string{"/grafana"}},
		}
		warnings, err := Policy{Cluster: cluster}.CheckImageOwners(c.path, c.previous, c.next)
		if (len(warnings) > 0) != c.warns || (err != nil) != c.rejected {
			t.Errorf("%s: got %q, %v", name, warnings, err)
		}
	}
}
