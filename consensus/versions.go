package consensus

import (
	"fmt"

	"github.com/hashicorp/raft"

	"muster/offers/registry"
)

// This file keeps a node from losing operations that its release does not know. Such a node would skip them, and lose
// them permanently with its next snapshot. See "Mixed versions" in DESIGN.md.

// checkSupported rejects the first operation of a kind while some member does not support that kind, or while an upgrade
// to its format can still be rolled back.
func (q *Quorum) checkSupported(op *registry.Op) error {
	if op.Kind() <= q.cfg.CommonKind {
		return nil
	}
	if kind, oldest := q.commonKind(q.replica.members()); kind < op.Kind() {
		return fmt.Errorf("%w: %s", registry.ErrTooNew, oldest)
	}
	if op.Kind() > q.permittedKind() && !op.FinishesUpgrade() {
		return registry.WhyUnavailable(registry.FormatOfKind(op.Kind()))
	}
	return nil
}

// AcceptedKind returns the newest operation kind that Propose accepts.
func (q *Quorum) AcceptedKind() int {
	kind, _ := q.commonKind(q.replica.members())
	return min(kind, q.permittedKind())
}

// permittedKind returns the newest operation kind of the cluster's format.
func (q *Quorum) permittedKind() int {
	return registry.NewestKindOf(max(q.cfg.InitialFormat, registry.FormatOfKind(q.usedKind())))
}

// commonKind returns the newest operation kind that the log may contain, and the member that limits it, if any.
//
// The result is never older than the kinds that are already in use. A member that lacks one of those has been
// downgraded, and is removed instead of blocking the cluster's writes.
func (q *Quorum) commonKind(members []string) (kind int, oldest string) {
	kind = registry.NewestKind()
	if q.cfg.SupportedKind == nil {
		return kind, ""
	}
	used := q.usedKind()
	for _, member := range members {
		if supported := max(q.cfg.SupportedKind(member), used); supported < kind {
			kind, oldest = supported, member
		}
	}
	return kind, oldest
}

// usedKind returns the operation kind that a node must support to store the replicated state.
func (q *Quorum) usedKind() (kind int) {
	q.Read(func(s *registry.State) { kind = max(q.cfg.CommonKind, s.NewestAppliedKind()) })
	return kind
}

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
