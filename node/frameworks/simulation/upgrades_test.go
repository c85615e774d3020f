package simulation

import (
	"log/slog"
	"math/rand/v2"
	"slices"
	"testing"

	"muster/node/frameworks/jobs"
	"muster/node/frameworks/services"
	"muster/node/migrate"
	"muster/offers/registry"
	"muster/offers/registry/gate"
)

// This file holds the rolling upgrade from the previous release.

func (w *world) UpgradeFinished() bool { return !w.upgrading }

func (w *world) finishUpgrade() { w.upgrading = false }

// checkRecord checks that a leader of the previous release would know all fields of a record.
func (w *world) checkRecord(key string, record any) {
	if !w.upgrading {
		return
	}
	w.checkedKeys[key] = true
	if err := gate.Check(record); err != nil {
		w.fail("new-field", "%s is stored during the upgrade: %v", key, err)
	}
}

// pendingMigration returns the changes that an election would make to the schedulers' entries.
func (w *world) pendingMigration() (changes []*registry.Entry) {
	state := w.registry.Clone()
	// The cluster has had all defaults of 0.7.0. Its CA would tell that, but the simulation has none.
	defaults := &registry.Entry{Store: new("version"), Key: new("edition"), Value: []byte("3")}
	must(w, state.Apply(registry.UpdateEntriesOp(defaults)))
	must(w, migrate.State(state, func(op *registry.Op) error {
		changes = append(changes, op.UpdatedEntries()...)
		return nil
	}, slog.New(slog.DiscardHandler)))
	return slices.DeleteFunc(changes, func(e *registry.Entry) bool {
		return e.GetStore() != services.Store && e.GetStore() != jobs.Store
	})
}

// checkMigration checks that an election would convert none of the records that the schedulers have written.
func (w *world) checkMigration() {
	for _, e := range w.pendingMigration() {
		w.fail("migration", "an election would change %s of the %s from\n%s to\n%s", e.GetKey(), e.GetStore(),
			w.registry.Entry(e.GetStore(), e.GetKey()), e.Value)
	}
}

func TestNewFieldIsStoredOnlyAfterTheUpgrade(t *testing.T) {
	record := struct {
		Field int `since:"8"`
	}{1}
	w := newWorld(scenario{settings: []string{"upgrading"}}, nil)
	store := func() (found *violation) {
		defer func() { found, _ = recover().(*violation) }()
		w.policy().ObserveRecord("key", record)
		return nil
	}
	if found := store(); found == nil || found.invariant != "new-field" {
		t.Errorf("got %v during the upgrade, want a violation", found)
	}
	w.finishUpgrade()
	if found := store(); found != nil {
		t.Error(found)
	}
}

func TestUpgradeHistories(t *testing.T) { playHistories(t, *histories*2/5, generateUpgrade) }

// generateUpgrade adds a rolling upgrade to another kind of history: the daemons restart one after the other, which
// also replaces the leader, and then an admin finishes the upgrade.
func generateUpgrade(seed uint64) scenario {
	g := &generator{Rand: rand.New(rand.NewPCG(seed, 11))}
	kind := pick(g, generate, generate, generateCompose, generateInputs, generateData, generateStandby, generateProject)
	return g.addUpgrade(kind(seed))
}

// generateVolumeUpgrade is generateUpgrade with only the histories for the data oracle.
func generateVolumeUpgrade(seed uint64) scenario {
	g := &generator{Rand: rand.New(rand.NewPCG(seed, 16))}
	kind := pick(g, generateData, generateStandby, generateProject, generateReplacement, generateAttachments)
	return g.addUpgrade(kind(seed))
}

func (g *generator) addUpgrade(sc scenario) scenario {
	sc.settings = append(sc.settings, "upgrading")

	var upgrade []step
	for _, n := range g.Perm(len(nodeNames)) {
		upgrade = append(upgrade, step{op: "upgrade", args: []string{nodeNames[n]}})
	}
	upgrade = slices.Insert(upgrade, g.IntN(len(upgrade)+1), step{op: "elect"})
	upgrade = append(upgrade, step{op: "finish-upgrade"})

	at := 0
	for _, s := range upgrade {
		at += g.IntN((len(sc.steps)-at)/2 + 1)
		sc.steps = slices.Insert(sc.steps, at, s)
		at++
	}
	return sc
}
