package versions

import (
	"maps"
	"os"
	"strings"
	"testing"

	"muster/offers/registry"
	"muster/offers/registry/gate"
)

func TestTableEndsWithThisBinary(t *testing.T) {
	text, err := os.ReadFile("../../cmd/muster/VERSION")
	if err != nil {
		t.Fatal(err)
	}
	minor := func(version string) string { return version[:strings.LastIndex(version, ".")] }
	version, _, _ := strings.Cut(strings.TrimSpace(string(text)), "-")
	if r := Current(); minor(r.Name) != minor(version) || r.Format != gate.Current {
		t.Errorf("the last row is %s with format %d, but this is %s with format %d", r.Name, r.Format, version, gate.Current)
	}
	for i, r := range Releases[1:] {
		if before := Releases[i]; r.Format < before.Format || r.Edition < before.Edition ||
			len(r.Defaults) > 0 && r.Edition == before.Edition {
			t.Errorf("%s does not follow %s, or changes defaults without an edition", r.Name, before.Name)
		}
	}
}

func TestOnlyCreatingReleaseMayUseItsFormatWithoutFinishing(t *testing.T) {
	for created, want := range map[Edition]gate.Format{0: gate.V5, 1: gate.V5, 2: gate.V6, 99: gate.Current} {
		if got := (Cluster{Created: created}).InitialFormat(); got != want {
			t.Errorf("edition %d: got format %d, want %d", created, got, want)
		}
	}
}

func TestAdoptionChangesDefaults(t *testing.T) {
	state := registry.NewState()
	c := Cluster{Read: func(f func(*registry.State)) { f(state) }}
	if c.Has(SharedLimits) || len(c.Missing()) == 0 || len(c.AdoptedSettings()) > 0 || c.Edition().Release().Name != "0.4.0" {
		t.Errorf("an old cluster has edition %d, and lacks %v", c.Edition(), c.Missing())
	}
	entry := &registry.Entry{Store: new(registry.VersionStore), Key: new(EditionKey), Value: []byte("1")}
	if err := state.Apply(registry.UpdateEntriesOp(gate.V6, entry)); err != nil {
		t.Fatal(err)
	}
	want := map[string]string{"oversubscription": "auto", "cgroups_separate_revocable": "true", "lost_volumes": "wait"}
	if !c.Has(SharedLimits) || !maps.Equal(c.AdoptedSettings(), want) {
		t.Errorf("got edition %d with the settings %v", c.Edition(), c.AdoptedSettings())
	}
	if c.Created = 1; len(c.AdoptedSettings()) > 0 {
		t.Errorf("nodes would restart for the settings %v, which they already have", c.AdoptedSettings())
	}
}
