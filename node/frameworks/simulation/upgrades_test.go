package simulation

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"muster/node/frameworks/services/protection"
	"muster/node/versions"
	"muster/offers/registry"
	"muster/offers/registry/gate"
)

// This file holds the releases of the nodes, the cluster's defaults, and the invariants of an upgrade.

// startingFormat returns the format of the quorum and the agents before any upgrade.
func (sc scenario) startingFormat() gate.Format {
	for format := gate.V3; format < gate.Current; format++ {
		if sc.has(fmt.Sprint("format-", format)) {
			return format
		}
	}
	return gate.Current
}

// startingEdition returns the defaults with which the cluster was created. They are no newer than its release.
func (sc scenario) startingEdition() (edition versions.Edition) {
	for _, r := range versions.Releases {
		if r.Format <= sc.startingFormat() {
			edition = r.Edition
		}
		if sc.has(fmt.Sprint("edition-", edition)) {
			break
		}
	}
	return edition
}

// olderClusters lists the settings that half of the random histories have. The others have today's defaults.
var olderClusters = [][]string{
	{"edition-0", "unsecured"}, {"edition-1"}, {"edition-2", "empty-start"}, {"edition-1", "empty-start"},
}

// withDefaultsOfSeed gives a generated scenario the cluster's defaults.
func withDefaultsOfSeed(sc scenario) scenario {
	if sc.seed%2 == 0 {
		sc.settings = slices.Concat(sc.settings, olderClusters[sc.seed/2%uint64(len(olderClusters))])
	}
	return sc
}

func (w *world) QuorumFormat() gate.Format { return w.quorumFormat }

// AgentFormat returns V0 for an agent without a record, because its node is unknown.
func (w *world) AgentFormat(agent string) gate.Format {
	return w.nodeFormats[w.registry.Agent(agent).GetPeerId()]
}

func (w *world) PrivateGroupImages() bool { return w.edition.Has(versions.PrivateGroupImages) }
func (w *world) StableUpdates() bool      { return w.edition.Has(versions.StableUpdates) }
func (w *world) StartChecks() bool        { return w.edition.Has(versions.StartChecks) }
func (w *world) MovedTags() bool          { return w.edition.Has(versions.MovedTags) }
func (w *world) QuotaLimits() bool        { return w.edition.Has(versions.QuotaLimits) }
func (w *world) CompleteRestores() bool   { return w.edition.Has(versions.CompleteRestores) }
func (w *world) CompleteSweeps() bool     { return w.edition.Has(versions.CompleteSweeps) }
func (w *world) RelatedTasks() bool       { return w.edition.Has(versions.RelatedTasks) }
func (w *world) RevocableWork() bool      { return w.edition.Has(versions.RevocableWork) }
func (w *world) BatchJobs() bool          { return w.edition.Has(versions.BatchJobs) }

func (w *world) waitsForLostVolumes() bool {
	return w.edition.Has(versions.WaitForLostVolumes) && !w.scenario.has("empty-start")
}

// install sets the release of a new machine.
func (n *node) install() {
	n.w.nodeFormats[n.peer()] = n.w.quorumFormat
	if n.w.scenario.has("old-agents") {
		n.w.nodeFormats[n.peer()] = gate.V3
	}
}

// upgrade restarts the agent with the current release. Its tasks keep running.
func (n *node) upgrade() {
	if n.w.nodeFormats[n.peer()] == gate.Current || n.w.scenario.has("old-agents") {
		return
	}
	n.w.nodeFormats[n.peer()] = gate.Current
	n.disconnect()
}

// finishUpgrade lets the schedulers store the current format. Workers may still run an earlier release.
func (w *world) finishUpgrade() { w.quorumFormat = gate.Current }

// adoptDefaults also restarts the leader, which then reads the new settings.
func (w *world) adoptDefaults(step) {
	if w.quorumFormat == gate.Current && w.edition != versions.Current().Edition {
		w.edition = versions.Current().Edition
		w.elect()
	}
}

// checkQuorumFormat checks that the quorum would accept a scheduler's writes.
func (w *world) checkQuorumFormat(entries []*registry.Entry) {
	for _, e := range entries {
		if need := registry.FormatOfEntries(e); need > w.quorumFormat {
			w.fail("quorum-format", "the %s scheduler stores %s in format %d, but the quorum has format %d: %.600s",
				e.GetStore(), e.GetKey(), need, w.quorumFormat, e.GetValue())
		}
	}
}

// requireAgentFormat checks that an agent is asked only for what its release can do.
func (w *world) requireAgentFormat(agent string, need gate.Format, feature string) {
	if has, known := w.nodeFormats[w.peers[agent]]; known && has < need {
		w.fail("agent-format", "%s needs format %d, but %s has format %d", feature, need, w.peers[agent], has)
	}
}

// checkLaunchFormat checks that a service's task is sent to an agent that knows all of its fields.
func (w *world) checkLaunchFormat(a *attempt) {
	if m := w.serviceModels[a.owner]; m != nil && m.versions[a.version()] != nil {
		need := gate.AgentRequirement(m.versions[a.version()])
		w.requireAgentFormat(a.agent, need.Format, "the field "+need.Field)
	}
}

// checkPassFormat checks that the node of a standby copy supports that kind of copy. The source may be older, because
// the scheduler keeps trying, and reports that the node must be upgraded.
func (w *world) checkPassFormat(p protection.Pass) {
	need := gate.V5
	if p.Set != nil || p.Copy.Role == "" {
		need = gate.V6
	}
	w.requireAgentFormat(p.Copy.Agent, need, "a standby copy")
}

func TestUpgradeHistories(t *testing.T) { playHistories(t, *histories*2/5, generateUpgrade) }

// generateUpgrade starts another kind of history on an earlier release, and upgrades the cluster at random points. Some
// agents are upgraded only after the upgrade is finished, and some when the faults stop.
func generateUpgrade(seed uint64) scenario {
	g := &generator{Rand: rand.New(rand.NewPCG(seed, 11))}
	kind := pick(g, upgradeKinds...)
	sc := kind.generate(seed)
	oldest := int(kind.oldest)
	sc.settings = append(sc.settings, fmt.Sprint("format-", oldest+g.IntN(int(gate.Current)-oldest)))

	// A user repeats the first definition, which the earlier release may have rejected.
	first := sc.steps[slices.IndexFunc(sc.steps, func(s step) bool { return s.body != "" })]
	at := g.IntN(len(sc.steps) + 1)
	sc.steps = slices.Insert(sc.steps, at, step{op: "finish-upgrade"}, first)
	if g.oneIn(3) {
		sc.steps = slices.Insert(sc.steps, at+1+g.IntN(len(sc.steps)-at), step{op: "adopt-defaults"})
	}
	for _, name := range nodeNames {
		if !g.oneIn(3) {
			sc.steps = slices.Insert(sc.steps, g.IntN(len(sc.steps)+1), step{op: "upgrade", args: []string{name}})
		}
	}
	return sc
}

// An upgradeKind is a kind of history, and the oldest format on which it can begin.
type upgradeKind struct {
	generate func(uint64) scenario
	oldest   gate.Format
}

// The data oracle needs generations, which have format 4.
var upgradeKinds = []upgradeKind{
	{generate, gate.V3}, {generate, gate.V3}, {generateCompose, gate.V3}, {generateInputs, gate.V3},
	{generateData, gate.V4}, {generateStandby, gate.V4}, {generateProject, gate.V5},
}
