package consensus

import (
	"fmt"

	"github.com/hashicorp/raft"

	"muster/offers/registry"
	"muster/offers/registry/gate"
)

// This file keeps a node from losing operations that its release does not know. Such a node would skip them, and lose
// them permanently with its next snapshot. See "Mixed versions" in DESIGN.md.

// checkSupported rejects the operations that the previous release lacks, until an admin has finished the upgrade. That
// in turn is possible only if all members support them.
func (q *Quorum) checkSupported(op *registry.Op) error {
	if op.Kind() <= registry.PreviousKind() || q.UpgradeFinished() {
		return nil
	}
	if !op.FinishesUpgrade() {
		return gate.ErrUnfinished
	}
	for _, member := range q.replica.members() {
		if q.cfg.SupportedKind != nil && q.cfg.SupportedKind(member) < op.Kind() {
			return fmt.Errorf("quorum member %s lacks this release: %w", member, gate.ErrUnfinished)
		}
	}
	return nil
}

// UpgradeFinished is registry.State.UpgradeFinished for this node's copy of the state.
func (q *Quorum) UpgradeFinished() (finished bool) {
	q.Read(func(s *registry.State) { finished = s.UpgradeFinished() })
	return finished
}

func (q *Quorum) appliedKind() (kind int) {
	q.Read(func(s *registry.State) { kind = s.NewestAppliedKind() })
	return kind
}

// usedKind returns the operation kind that a node must support to store the replicated state.
func (q *Quorum) usedKind() int { return max(registry.PreviousKind(), q.appliedKind()) }

// IsOutdated reports whether a node is known to lack an operation kind that the cluster has used. Such a node gets no
// votes, and the leader removes it from the quorum.
func (q *Quorum) IsOutdated(node string) bool {
	if q.cfg.SupportedKind == nil {
		return false
	}
	// After a restart, the log is not applied until a leader has been elected.
	supported := q.cfg.SupportedKind(node)
	return supported != 0 && supported < max(q.usedKind(), int(q.loggedKind.Load()))
}

// denyOutdated returns a denial if the request asks for a vote for an outdated node, and otherwise nil.
func (in *rpcServer) denyOutdated(request any) any {
	switch r := request.(type) {
	case *raft.RequestPreVoteRequest:
		if in.outdated(string(r.ID)) {
			return &raft.RequestPreVoteResponse{Term: r.Term}
		}
	case *raft.RequestVoteRequest:
		if in.outdated(string(r.ID)) {
			return &raft.RequestVoteResponse{Term: r.Term}
		}
	}
	return nil
}

// newestKindIn returns the newest operation kind in a log entry.
func newestKindIn(e *raft.Log) (kind int, err error) {
	if e.Type != raft.LogCommand {
		return 0, nil
	}
	ops, err := decodeGroup(e.Data)
	if err != nil {
		return 0, fmt.Errorf("%w: entry %d: %w", ErrDamaged, e.Index, err)
	}
	for _, op := range ops {
		kind = max(kind, op.Kind())
	}
	return kind, nil
}
