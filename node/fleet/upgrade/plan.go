package upgrade

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	"muster/node/fleet/release"
	"muster/node/fleet/selector"
	"muster/node/fleet/trial"
	"muster/node/fleet/waves"
)

// plan is the stored request of an admin.
type plan struct {
	release.Request
	Started time.Time `json:"started"`
	Epoch   uint64    `json:"epoch,omitempty"` // the cluster's recovery epoch at the start
}

func (p *plan) tarballFor(architecture string) (release.Tarball, bool) {
	for _, t := range p.Tarballs {
		if t.Architecture == architecture {
			return t, true
		}
	}
	return release.Tarball{}, false
}

func (p *plan) healthTimeout() time.Duration {
	return cmp.Or(time.Duration(p.HealthTimeout)*time.Second, trial.DefaultTimeout)
}

// step is the stored progress of one node. A node that is still waiting has none.
type step struct {
	State   release.State `json:"state"`
	Attempt string        `json:"attempt,omitempty"` // a node installs a release at most once per attempt
	Since   time.Time     `json:"since,omitzero"`    // when the download or the restart began
	Reason  string        `json:"reason,omitempty"`
}

// Member is a node as the leader sees it.
type Member struct {
	selector.Node
	Role  waves.Role
	Alive bool
	Ready bool // it is alive, is not trying out a change, and has caught up with the log if it votes

	// The node's own claims. They are empty if the leader has not received its record.
	Version, Architecture string
	Consent               string // the value of Label
}

// Facts is the state of the cluster on which an upgrade depends.
type Facts struct {
	Members    []Member // sorted by name
	Operations int      // the newest kind of operation in the replicated state
	Epoch      uint64
}

// progress is an upgrade at one moment. Its methods do no I/O and read no clock.
type progress struct {
	Facts
	now   time.Time
	plan  *plan           // nil if there is no upgrade
	steps map[string]step // by peer ID
}

// blocker returns why no node may install the release, or "".
func (p *progress) blocker() string {
	if p.plan.Epoch != p.Epoch {
		return "the cluster was recovered after this upgrade began: start it again, or cancel it"
	}
	if slices.ContainsFunc(p.plan.Tarballs, func(t release.Tarball) bool { return t.Operations < p.Operations }) {
		return fmt.Sprintf("release %s cannot read the cluster's data, because the cluster has used newer features: "+
			"choose a later release", p.plan.Version())
	}
	return ""
}

// stepOf returns a node's stored or implied step. Its state is "" if the node is not selected.
func (p *progress) stepOf(m Member) step {
	if s, ok := p.steps[m.Peer]; ok {
		return s
	}
	return p.initialStep(m)
}

const newerReason = "it runs a newer release: use --allow-downgrade to replace that"

func (p *progress) initialStep(m Member) step {
	skip := func(reason string) step { return step{State: release.Skipped, Reason: reason} }
	switch _, available := p.plan.tarballFor(m.Architecture); {
	case !p.plan.Selector.Matches(m.Node):
		return step{}
	case !m.Alive:
		return step{State: release.Offline}
	case m.Version == p.plan.Version() && m.Ready:
		return step{State: release.Current}
	case m.Consent == "":
		return skip("its release cannot upgrade itself: upgrade it by hand once")
	case m.Consent == optedOut:
		return skip(optOutReason)
	case !available:
		return skip(fmt.Sprintf("no tarball was given for its architecture %.16q", m.Architecture))
	case release.IsNewer(m.Version, p.plan.Version()) && !p.plan.AllowDowngrade:
		return skip(newerReason)
	case !m.Ready:
		return step{State: release.Waiting, Reason: "another change is in progress, or its Raft log is behind"}
	}
	return step{State: release.Waiting}
}

// nextWave returns the nodes that should start now, and the state of the upgrade.
func (p *progress) nextWave() ([]string, waves.Status) {
	nodes := make([]waves.Node, len(p.Members))
	for i, m := range p.Members {
		nodes[i] = waves.Node{ID: m.Peer, Role: m.Role, Online: m.Ready}
		switch state := p.stepOf(m).State; {
		case state == release.Waiting, state == release.Offline:
			nodes[i].State = waves.Pending
		case state.InProgress():
			nodes[i].State = waves.Changing
		case state == release.Upgraded:
			nodes[i].State = waves.Done
		case state == release.Failed:
			nodes[i].State = waves.Failed
		}
	}
	wave, status := waves.Next(nodes, p.plan.WaveSize)
	if status != waves.Complete && p.blocker() != "" {
		return nil, waves.Stopped
	}
	return wave, status
}

// quorumAllows reports whether a node can restart now. Voters may have failed or changed since its wave began.
func (p *progress) quorumAllows(m Member) bool {
	if m.Role < waves.Voter {
		return true
	}
	nodes := []waves.Node{{ID: m.Peer, Role: m.Role, State: waves.Pending, Online: true}}
	for _, other := range p.Members {
		if other.Peer != m.Peer {
			// Of two voters that were both cleared to restart, the one with the lower ID goes first.
			goesFirst := p.steps[other.Peer].State == release.Restarting &&
				(p.steps[m.Peer].State != release.Restarting || other.Peer < m.Peer)
			nodes = append(nodes, waves.Node{ID: other.Peer, Role: other.Role, Online: other.Ready && !goesFirst})
		}
	}
	wave, _ := waves.Next(nodes, 1)
	return len(wave) > 0
}

// maxReason limits the text that a node can have stored, in characters.
const maxReason = 3000

// record applies a node's report to its own step.
func (p *progress) record(peer string, r report) {
	switch s := p.steps[peer]; {
	case !s.State.InProgress() || s.Attempt != r.Attempt:
	case r.State == release.Failed:
		p.steps[peer] = step{State: release.Failed, Reason: fmt.Sprintf("%.*s", maxReason, r.Reason)}
	case r.State == release.Upgraded && s.State == release.Restarting:
		p.steps[peer] = step{State: release.Upgraded}
	case r.State == release.Downloaded && s.State == release.Downloading:
		s.State = release.Downloaded
		p.steps[peer] = s
	}
}

// advance moves the nodes to their next steps. attempt must differ from that of all earlier calls.
func (p *progress) advance(attempt string) {
	_, status := p.nextWave()
	members := map[string]bool{}
	for _, m := range p.Members {
		members[m.Peer] = true
		switch s := p.stepOf(m); {
		case s.State == release.Current, s.State == release.Skipped && s.Reason == newerReason && m.Ready:
			p.steps[m.Peer] = s // so that a binary that is installed by hand later stays in place
		case s.State != release.Downloading && s.State != release.Downloaded:
		case status == waves.Stopped, p.initialStep(m).State != release.Waiting, !p.quorumAllows(m):
			delete(p.steps, m.Peer)
		case s.State == release.Downloaded && m.Ready:
			p.steps[m.Peer] = step{State: release.Restarting, Attempt: s.Attempt, Since: p.now}
		}
	}
	maps.DeleteFunc(p.steps, func(peer string, _ step) bool { return !members[peer] })
	wave, _ := p.nextWave()
	for _, peer := range wave {
		p.steps[peer] = step{State: release.Downloading, Attempt: attempt, Since: p.now}
	}
}

// instructions returns the instructions for the reachable nodes of the running wave.
func (p *progress) instructions() (all []instruction) {
	for _, m := range p.Members {
		s := p.steps[m.Peer]
		if t, ok := p.plan.tarballFor(m.Architecture); ok && m.Alive && s.State.InProgress() {
			all = append(all, instruction{
				Peer: m.Peer, Attempt: s.Attempt, Tarball: t, HealthTimeout: p.plan.healthTimeout(),
				Install: s.State == release.Restarting && p.blocker() == "" && p.quorumAllows(m),
			})
		}
	}
	return all
}

// A step is overdue after these times. It does not fail, because the node may yet report its outcome.
const (
	downloadLimit = time.Hour
	restartMargin = 5 * time.Minute // in addition to the health timeout
)

func (p *progress) status() release.Status {
	if p.plan == nil {
		return release.Status{State: release.None}
	}
	out := release.Status{Version: p.plan.Version(), Started: p.plan.Started, Selector: p.plan.Selector}
	if _, out.State = p.nextWave(); out.State == waves.Stopped {
		out.Reason = p.blocker()
	}
	for _, m := range p.Members {
		s, limit := p.stepOf(m), downloadLimit
		if s.State == release.Restarting {
			limit = p.plan.healthTimeout() + restartMargin
		}
		n := release.NodeStatus{Peer: m.Peer, Name: m.Name, Version: m.Version, State: s.State, Reason: s.Reason}
		if n.Overdue = s.State.InProgress() && p.now.Sub(s.Since) > limit; n.Overdue {
			n.Reason = fmt.Sprintf("it is still %s after %.0f minutes", s.State, limit.Minutes())
		}
		if s.State != "" {
			out.Nodes = append(out.Nodes, n)
		}
	}
	if out.State == waves.AwaitingOffline && out.Count(release.Waiting) > 0 {
		out.State = waves.Running // a node is alive, but not ready yet
	}
	return out
}
