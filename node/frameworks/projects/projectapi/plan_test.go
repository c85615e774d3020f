package projectapi

import (
	"encoding/json"
	"testing"

	"muster/node/frameworks/projects"
	"muster/node/secrets/catalog"
)

func TestPlanShowsTheVersionThatARollbackRestores(t *testing.T) {
	reference := func(version int) map[string]any {
		return map[string]any{"app": map[string]any{"source": "/shop/app", "resolvedVersion": version}}
	}
	planned := map[string]any{"configs": reference(7), "secrets": reference(3)}
	setItemVersions(planned, []projects.Item{{Kind: catalog.Config, Name: "/shop/app", Version: 1}})

	got, _ := json.Marshal(planned)
	want, _ := json.Marshal(map[string]any{"configs": reference(1), "secrets": reference(3)})
	if string(got) != string(want) {
		t.Errorf("got %s, want %s", got, want)
	}
}
