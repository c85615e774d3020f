package problems

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"muster/offers/registry/gate"
)

func (f *findings) addNode(kind Kind, n Node, format string, args ...any) *Problem {
	p := f.addf(kind, cmp.Or(n.Name, n.Peer), format, args...)
	p.Subject.ID = cmp.Or(n.Peer, n.Agent)
	return p
}

// MissedRotation is the Node.Fault of a member whose certificate is from the retired CA.
const MissedRotation = "the cluster rejects its certificate, because it was offline throughout a CA rotation"

// OldRelease is the Node.Fault of a member that the handshake rejects because of its release, and OldReleaseRemedy is
// what to do on that member.
const (
	OldRelease       = "its release cannot share a cluster with " + gate.CurrentRelease
	OldReleaseRemedy = "stop its daemon, install " + gate.CurrentRelease + " by hand, and start it; it keeps its data"
)

func (f *findings) checkNodes(s *Snapshot) {
	running := make(map[string]bool, len(s.Nodes))
	for _, n := range s.Nodes {
		running[n.Name] = running[n.Name] || !n.Down()
	}
	for _, n := range s.Nodes {
		if n.Misplaced > 0 {
			f.addNode(NodePoolMismatch, n, "%d of its tasks started before it was moved to the pool %s",
				n.Misplaced, n.Pool)
		}
		if n.Suspended != "" {
			f.addNode(NodeSuspended, n, "%s", n.Suspended)
			continue
		}
		var down *Problem
		switch n.State {
		case "silent":
			down = f.addNode(NodeDown, n, "%s", cmp.Or(n.Fault, "its machine, network or daemon is down"))
			down.Since = n.Since.time()
		case "unreachable":
			down = f.addNode(NodeDown, n, "%s", cmp.Or(n.Fault, "its tasks are lost unless it comes back"))
			down.Summary = "Node " + down.Subject.Name + " is unreachable"
		case "awaited":
			f.addNode(NodeAwaited, n, "it has not connected to the new leader yet")
		case "draining", "drained", "deactivated":
			p := f.addNode(NodeOutOfService, n, "no new tasks are scheduled on it")
			p.Summary = "Node " + p.Subject.Name + " is " + n.State
		}
		switch fault := s.unreportedFault(n); {
		case down == nil && fault != "":
			f.addNode(NodeUnhealthy, n, "%s", fault)
		case down != nil && n.Fault == OldRelease:
			down.Summary, down.Remedy = "Node "+down.Subject.Name+" runs "+n.Version, OldReleaseRemedy
		case n.State == "silent" && s.Restarting[n.Peer]:
			down.Severity, down.Summary = Info, "Node "+down.Subject.Name+" is restarting"
			down.Cause, down.Remedy = "a rollout has restarted it", "wait for it to return"
		case down != nil && s.Replacements[n.Peer] != "":
			down.Remedy = Remedyf("it is being replaced: the new machine is admitted a minute after its daemon starts; "+
				"to cancel, run `muster token rm %s`", s.Replacements[n.Peer])
		case down != nil && n.Fault == MissedRotation:
			role := "any"
			if n.Role == "worker" || n.Role == "gateway" {
				role = n.Role
			}
			down.Remedy = Remedyf("run `muster token create --role %s`; on the node, stop the daemon, "+
				"run `muster join TOKEN`, and start the daemon", role)
		case down != nil && n.Rejects:
			down.Summary = "Node " + down.Subject.Name + " rejects this node"
			down.Remedy = "it is running: see `muster status` on another node"
		case down != nil && n.Peer == "":
			down.Remedy = Remedyf("no member has this agent; if it is permanently lost, run `muster node gone %s`", n.Agent)
		case down != nil && running[n.Name]: // the name could select the wrong node
			remedy := Remedyf("if the machine was reinstalled, remove its old membership with `muster node rm %s`", n.Peer)
			down.Remedy = remedy
			f.addNode(NodeNameReused, n, "one is unresponsive, and the other is running").Remedy = remedy
		}
	}
}

// checkOutage must follow checkNodes. The problems of the nodes describe the outage, so that it is displayed and sent
// as one group.
func (f *findings) checkOutage(s *Snapshot) {
	o := s.Outage
	if o.Since.IsZero() || !slices.ContainsFunc(s.Nodes, Node.offline) { // the master notices its end seconds later
		return
	}
	next := "is gradually marking them unreachable"
	if o.ReleaseAt.After(s.Time) {
		next = "delays replacements until " + o.ReleaseAt.UTC().Format("15:04 UTC")
	}
	outage := f.addf(NodeOutage, s.Name, "%d of %d nodes do not respond, so the leader %s", o.Unresponsive, o.Agents, next)
	outage.Since = o.Since
	for i := range *f {
		p := &(*f)[i]
		if p.Kind != NodeDown || p.Severity != Critical {
			continue
		}
		p.Cause, outage.Secondary = p.Cause+"; "+outage.Cause, true
		if p.Remedy == NodeDown.remedy(p.Subject.Name) { // the other remedies address a known cause
			p.Remedy = outage.Remedy
		}
	}
}

// unreportedFault returns a node's faults without the write errors that DiskFailed already reports. Its agent and its
// Raft log report them only as text.
func (s *Snapshot) unreportedFault(n Node) string {
	if s.Reports[n.Peer].DiskFailure == "" {
		return n.Fault
	}
	isWriteError := func(fault string) bool { return strings.Contains(fault, " cannot be written to") }
	return strings.Join(slices.DeleteFunc(strings.Split(n.Fault, "; "), isWriteError), "; ")
}

func (f *findings) checkVersions(s *Snapshot) {
	counts, usual := map[string]int{}, ""
	for _, n := range s.Nodes {
		if !n.Down() && n.Version != "" {
			counts[n.Version]++
		}
	}
	for _, version := range slices.Sorted(maps.Keys(counts)) {
		if counts[version] >= counts[usual] {
			usual = version
		}
	}
	for _, n := range s.Nodes {
		hasMissedUpgrade := slices.ContainsFunc(s.Upgrade.Outdated, func(o Node) bool { return o.Peer == n.Peer })
		if !n.Down() && n.Version != "" && n.Version != usual && !hasMissedUpgrade {
			f.addNode(NodeVersionDiffers, n, "it runs %s; most nodes run %s", n.Version, usual)
		}
	}
}

// LeaderLost returns the NoLeader problem as one node reports it to a receiver outside the cluster.
func LeaderLost(cluster, node string, since time.Time) Problem {
	p := new(findings).addf(NoLeader, cluster, "node %s reaches none; tasks keep running, but nothing can be changed", node)
	p.Since = since.UTC()
	return *p
}

// LoginRequired is the reason in Snapshot.Unchecked for a part that root on a confined node may not read.
const LoginRequired = "root on a worker or gateway sees only that node"

func (f *findings) checkCluster(s *Snapshot) {
	for name, cause := range s.WebhookErrors {
		f.add(WebhookFailing, name, cause)
	}
	for part, why := range s.Unchecked {
		if p := f.add(CheckFailed, part, why); why == LoginRequired {
			p.Remedy = "log in as a user with `muster login ADDRESS`"
		} else if name, found := strings.CutPrefix(part, "node "); found && name != "reports" {
			p.Node = name
		}
	}
	if s.SnapshotError != "" {
		f.add(SnapshotFailed, s.Name, s.SnapshotError)
	}
	if s.SnapshotWarning != "" {
		f.add(SnapshotsRetained, s.Name, s.SnapshotWarning)
	}
	if s.SecretsLocked {
		f.add(SecretsLocked, s.Name, "the leader lacks the key, so new tasks cannot get secrets and configs")
	}
	if a := s.Announcement; a.Place != "" && !a.Kept {
		f.addf(LeaderNotAnnounced, s.Name, "%s: %s", a.Place, cmp.Or(a.Error, "not connected yet"))
	}
	for name, causes := range s.Kubernetes {
		if len(causes) > 0 {
			f.add(KubernetesDegraded, name, strings.Join(causes, "; "))
		}
	}
	for _, r := range s.Roles {
		var unmet []string
		for _, name := range slices.Sorted(maps.Keys(r.Quota.Unmet)) {
			unmet = append(unmet, fmt.Sprintf("%s:%g", name, r.Quota.Unmet[name]))
		}
		if len(unmet) > 0 {
			f.addf(GuaranteeUnmet, r.Name, "the cluster lacks %s for the guarantee of role %s",
				strings.Join(unmet, " "), r.Name)
		}
	}
}

func (f *findings) checkReplacements(s *Snapshot) {
	for _, n := range s.ReturnedNodes {
		p := f.addNode(ReplacementRejected, n, "the old machine has responded again, and may have newer data than its backups")
		p.Remedy = Remedyf("back up the old machine's volumes, turn it off and run `muster node replace %s` again, "+
			"or cancel with `muster token rm %s`", p.Subject.Name, s.Replacements[n.Peer])
	}
}
