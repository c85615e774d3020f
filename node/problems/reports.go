package problems

import (
	"fmt"
	"iter"
	"slices"
	"strings"
	"time"

	"muster/offers/extension/fitness"
	"muster/offers/lib/shorten"
)

// ReportPath is the route at which a node serves its Report.
const ReportPath = "/muster/v1/problems/report"

const (
	maxClockSkew     = 10 * time.Second
	snapshotTimeout  = time.Minute
	membershipMargin = 60 * 24 * time.Hour
	maxPerReport     = 20 // limits the problems of each kind that one node can add
)

// Report holds the facts that only a node itself knows. Its times are on that node's clock, and zero if unknown.
type Report struct {
	Time              time.Time     `json:"time"`
	MembershipExpires time.Time     `json:"membership_expires,omitzero"`
	TLSValidFrom      time.Time     `json:"tls_valid_from,omitzero"`
	TLSExpires        time.Time     `json:"tls_expires,omitzero"`
	SnapshotDue       time.Time     `json:"snapshot_due,omitzero"`
	Volumes           []VolumeFault `json:"volumes,omitempty"`
	Network           Network       `json:"network"`
	Clones            []Clone       `json:"clones,omitempty"`
	// Unlinked has the IDs of peers that accept connections, but that this node reaches only by relay, or not at all.
	Unlinked []string `json:"unlinked,omitempty"`
	// AgentRejected is the leader's reason for rejecting the node's agent.
	AgentRejected string `json:"agent_rejected,omitempty"`
	// LeaderBehind means that the node cannot register, because it has seen a later state than the leader has.
	LeaderBehind bool `json:"leader_behind,omitempty"`
	// UnreadableContainers counts the containers whose status the daemon has failed to read since it restarted.
	UnreadableContainers int `json:"unreadable_containers,omitempty"`
	// DiskFailure is why writes to the node's directory fail, unless its disk is only full.
	DiskFailure string `json:"disk_failure,omitempty"`
	// LowDiskSpace is the used percentage of that disk. It is 0 unless the free space is below the reserve.
	LowDiskSpace int `json:"low_disk_space,omitempty"`
	// DiskCulprit describes the task that causes LowDiskSpace, if one does.
	DiskCulprit string `json:"disk_culprit,omitempty"`
	// DiskShortages has the upcoming work that would not fit.
	DiskShortages []DiskShortage `json:"disk_shortages,omitempty"`

	Skew time.Duration `json:"-"` // how far the node's clock is ahead of the receiver's
}

// VolumeFault describes a persistent volume or disk that cannot be used.
type VolumeFault struct {
	Directory string `json:"directory"`
	Problem   string `json:"problem"`
	Advice    string `json:"advice"`
}

// Network is a node's part of the cluster network.
type Network struct {
	Enabled bool           `json:"enabled"`
	Off     string         `json:"off,omitempty"`    // why it is not enabled
	Shared  bool           `json:"shared,omitempty"` // another node on the machine provides the network instead
	Ingress bool           `json:"ingress,omitempty"`
	Exposed int            `json:"exposed,omitempty"` // services that need an ingress node
	Faults  []NetworkFault `json:"faults,omitempty"`

	// Certificates repeats the faults that concern the certificate of one exposed host, by that host.
	Certificates map[string]string `json:"certificates,omitempty"`
}

// NetworkFault is a check of the cluster network that has not passed.
type NetworkFault struct {
	Check  string `json:"check"`
	Failed bool   `json:"failed,omitempty"` // otherwise it is a warning
	What   string `json:"what"`
	Do     string `json:"do"`
}

// currentReports omits the nodes that are down or suspended, because their reports are outdated.
func (s *Snapshot) currentReports() iter.Seq2[Node, Report] {
	return func(yield func(Node, Report) bool) {
		for _, n := range s.Nodes {
			if r, ok := s.Reports[n.Peer]; ok && !n.Down() && n.Suspended == "" && !yield(n, r) {
				return
			}
		}
	}
}

func (f *findings) checkReports(s *Snapshot) {
	f.checkClones(s)
	running := make(map[string]string, len(s.Reports))
	for n := range s.currentReports() {
		running[n.Peer] = n.Name
	}
	for n, r := range s.currentReports() {
		if r.AgentRejected != "" {
			p := f.addNode(NodeUnhealthy, n, "the leader rejects its agent: %s", r.AgentRejected)
			p.part, p.Remedy = "agent", "remove that cause; the agent then registers by itself"
		}
		if r.UnreadableContainers > 0 {
			p := f.addNode(NodeUnhealthy, n, "health checks are suspended for containers whose status is unreadable (%d)", r.UnreadableContainers)
			p.part, p.Remedy = "containers", Remedyf("see `muster node logs %s` for the error; "+
				"the checks resume once the status is readable", p.Subject.Name)
		}
		if r.DiskFailure != "" {
			f.addNode(DiskFailed, n, "%s", r.DiskFailure)
		}
		if r.LowDiskSpace > 0 {
			cause := fmt.Sprintf("%d%% of its space or inodes are in use after deleting caches", r.LowDiskSpace)
			if r.DiskCulprit != "" {
				cause += "; " + r.DiskCulprit
			}
			f.addNode(DiskNearlyFull, n, "%s", cause)
		}
		for _, v := range r.Volumes[:min(len(r.Volumes), maxPerReport)] {
			p := f.addNode(VolumeUnavailable, n, "%s", v.Problem)
			p.part, p.Remedy = v.Directory, s.adviceOf(n, v.Advice)
		}
		checkExpiry := func(name string, expires time.Time, margin time.Duration) {
			if !expires.IsZero() && expires.Sub(r.Time) < margin {
				f.addNode(CertificateExpiring, n, "its %s certificate is valid until %s", name, formatTime(expires)).part = name
			}
		}
		checkExpiry("membership", r.MembershipExpires, membershipMargin)
		checkExpiry("HTTPS", r.TLSExpires, min(ExpiryMargin, r.TLSExpires.Sub(r.TLSValidFrom)/4))
		if from := r.TLSValidFrom; from.After(r.Time) && from.After(r.Time.Add(-r.Skew)) { // by both clocks
			p := f.addNode(CertificateExpiring, n, "its HTTPS certificate is not valid before %s", formatTime(from))
			p.part, p.Remedy = "HTTPS start", "replace tls_cert if it is set; otherwise the node renews it within minutes "+
				"once its own clock and the leader's are right"
		}
		if !r.SnapshotDue.IsZero() && r.Time.Sub(r.SnapshotDue) > snapshotTimeout {
			f.addNode(SnapshotOverdue, n, "it was due at %s", formatTime(r.SnapshotDue)).Since = r.SnapshotDue.Add(-r.Skew)
		}
		var unlinked []string
		for _, peer := range r.Unlinked {
			if name, ok := running[peer]; ok {
				unlinked = append(unlinked, name)
			}
		}
		if len(unlinked) > 0 {
			f.addNode(NodeLinkDown, n, "it cannot connect directly to %s", strings.Join(unlinked, ", "))
		}
	}
}

// UnverifiedAdvice precedes a remedy that a node has written itself, if that node may be a stolen worker.
const UnverifiedAdvice = "the node's own advice, to be run only on that node: "

// adviceOf returns the remedy for a node's advice.
func (s *Snapshot) adviceOf(n Node, advice string) string {
	if s.Security.NotSecured || advice == "" || n.inQuorum() {
		return shorten.Text(advice, maxText)
	}
	return UnverifiedAdvice + shorten.Text(advice, maxText)
}

func formatTime(t time.Time) string { return t.UTC().Format("2006-01-02 15:04 UTC") }

// checkClocks compares each clock with the median, because the receiver's own clock may be the wrong one.
func (f *findings) checkClocks(s *Snapshot) {
	var skews []time.Duration
	for _, r := range s.currentReports() {
		skews = append(skews, r.Skew)
	}
	if len(skews)%2 == 0 { // the receiver's clock breaks a tie
		skews = append(skews, 0)
	}
	slices.Sort(skews)
	for n, r := range s.currentReports() {
		if ahead := (r.Skew - skews[len(skews)/2]).Round(time.Second); ahead > maxClockSkew {
			f.addNode(ClockSkewed, n, "it is %s ahead of the others", ahead)
		} else if ahead < -maxClockSkew {
			f.addNode(ClockSkewed, n, "it is %s behind the others", -ahead)
		}
	}
}

func (f *findings) checkNetwork(s *Snapshot) {
	inUse := false
	for _, r := range s.currentReports() {
		inUse = inUse || r.Network.Enabled
	}

	for n, r := range s.currentReports() {
		// A node that names a missing privilege or kernel option has a problem for that, and these are its symptoms.
		explained := strings.Contains(n.Fault, fitness.NoNetwork)
		if inUse && !explained && !r.Network.Enabled && !r.Network.Shared && n.Agent != "" {
			f.addNode(NetworkDegraded, n, "outside the cluster network: %s", r.Network.Off).Severity = Info
		}
		for _, fault := range r.Network.Faults[:min(len(r.Network.Faults), maxPerReport)] {
			if explained && fault.Check == "rules" {
				continue
			}
			kind := NetworkDegraded
			switch fault.Check {
			case "ingress":
				kind = IngressDegraded
			case "machine":
				kind = MachineChanged
			}
			p := f.addNode(kind, n, "%s", fault.What)
			if p.part, p.Remedy = fault.Check, s.adviceOf(n, fault.Do); fault.Failed {
				p.Severity = Critical
			} else if fault.Check == "path" { // relays are normal behind NAT, and all peers of a lost node miss it
				p.Severity = Info
			}
		}
	}
}
