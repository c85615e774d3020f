package simulation

import (
	"math/rand/v2"
	"slices"
	"testing"

	"muster/offers/registry/gate"
)

// This file holds the rolling upgrade from the previous release.

func (w *world) QuorumFormat() gate.Format {
	if w.upgrading {
		return gate.Previous
	}
	return gate.Current
}

// AgentFormat returns V0 for an agent without a record, because its node is unknown.
func (w *world) AgentFormat(agent string) gate.Format {
	if w.registry.Agent(agent) == nil {
		return gate.V0
	}
	return gate.Previous
}

func (w *world) PrivateGroupImages() bool { return true }
func (w *world) StableUpdates() bool      { return true }
func (w *world) StartChecks() bool        { return true }
func (w *world) MovedTags() bool          { return true }
func (w *world) QuotaLimits() bool        { return true }
func (w *world) CompleteRestores() bool   { return true }
func (w *world) CompleteSweeps() bool     { return true }
func (w *world) RelatedTasks() bool       { return true }
func (w *world) RevocableWork() bool      { return true }
func (w *world) BatchJobs() bool          { return true }

func (w *world) finishUpgrade() { w.upgrading = false }

func TestUpgradeHistories(t *testing.T) { playHistories(t, *histories*2/5, generateUpgrade) }

// generateUpgrade adds a rolling upgrade to another kind of history: the daemons restart one after the other, which
// also replaces the leader, and then an admin finishes the upgrade.
func generateUpgrade(seed uint64) scenario {
	g := &generator{Rand: rand.New(rand.NewPCG(seed, 11))}
	sc := pick(g, generate, generate, generateCompose, generateInputs, generateData, generateStandby, generateProject)(seed)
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
