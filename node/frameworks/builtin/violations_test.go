package builtin

import (
	"strings"
	"testing"

	"muster/node/frameworks/definition"
	"muster/node/frameworks/placement/placementtest"
	"muster/offers/tenant"
)

func TestSharingAVolumeWithPrivilegedWorkIsAViolation(t *testing.T) {
	define := func(id, user, volume string) storedDefinition {
		mount := map[string]any{"containerPath": "/v", "groupVolume": volume, "mode": "RW"}
		a, err := definition.Fields{"id": id, "cmd": "x", "user": user, "container": map[string]any{"volumes": []any{mount}}}.New()
		if err != nil {
			t.Fatal(err)
		}
		return storedDefinition{kind: "service", id: id, path: id, app: a}
	}
	policy := placementtest.Policy(&placementtest.Cluster{Tenants: func() tenant.Directory { return tenant.Directory{Tenants: []string{"/shop"}} }})
	got := findViolations(policy, []storedDefinition{
		define("/shop/agent", "root", "code/bin"), define("/shop/other", "nobody", "data"),
		define("/shop/writer", "nobody", "code"),
	})
	if len(got) != 2 || got[1].ID != "/shop/writer" || !strings.Contains(got[1].Reason, `groupVolume: "code"`) {
		t.Errorf("got %+v, want /shop/agent, and /shop/writer with its volume", got)
	}
}

func TestGivingAGroupsImageMoreAccessIsAViolation(t *testing.T) {
	define := func(path string, privileged bool) storedDefinition {
		docker := map[string]any{"image": "grafana/loki:3", "privileged": privileged}
		a, err := definition.Fields{"id": "/x", "container": map[string]any{"type": "DOCKER", "docker": docker}}.New()
		if err != nil {
			t.Fatal(err)
		}
		return storedDefinition{kind: "service", id: path, path: path, app: a}
	}
	policy := placementtest.Policy(&placementtest.Cluster{
		IsPushed: func(string) bool { return true },
		Tenants:  func() tenant.Directory { return tenant.Directory{Tenants: []string{"/grafana"}} },
	})
	got := findViolations(policy, []storedDefinition{define("/infra/logs", true), define("/infra/plain", false)})
	if len(got) != 1 || got[0].ID != "/infra/logs" || got[0].Group != "/grafana" || got[0].Image != "grafana/loki:3" ||
		!strings.Contains(got[0].Reason, "privileged") {
		t.Errorf("got %+v, want only /infra/logs", got)
	}
}
