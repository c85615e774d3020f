package node

import (
	"slices"

	"muster/node/frameworks/jobs"
	"muster/node/frameworks/placement"
	"muster/p2p/identity"
)

const (
	// jobDeltasLabel is a label that a node publishes to show that it can read job runs that are stored as incremental
	// changes (deltas).
	jobDeltasLabel = "job-deltas"
	// minDeltaTasks is the number of tasks from which a job run is stored as incremental changes. A smaller run takes
	// only a few kilobytes and is stored whole.
	minDeltaTasks = 32
)

func (n *Node) newJobScheduler(seed [32]byte, entries map[string][]byte, p placement.Policy) (*jobs.Scheduler, error) {
	s, err := jobs.New(seed, entries, p)
	if err == nil {
		s.EnableDeltas(minDeltaTasks, n.quorumReadsJobDeltas)
	}
	return s, err
}

// quorumReadsJobDeltas reports whether all voters and non-voting replicas are known to run a version that can read job
// runs stored as deltas.
func (n *Node) quorumReadsJobDeltas() bool {
	status := n.quorum.Status()
	for _, member := range slices.Concat(status.Voters, status.Standbys) {
		if member.ID == status.Node {
			continue
		}
		if d, known := n.mesh.Directory().Node(identity.PeerID(member.ID)); !known || d.Labels[jobDeltasLabel] == "" {
			return false
		}
	}
	return true
}
