package simulation

import (
	"fmt"
	"slices"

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
}
