package nodesettings

import (
	"context"
	"fmt"
	"net/http"
	"strings"

	"muster/node/fleet/profile"
	"muster/node/fleet/selector"
	"muster/node/leader"
	"muster/node/problems"
)

func (f *Feature) serveRollout(*http.Request) (any, error) {
	nodes, err := f.loadNodes()
	result := profile.Rollout{Nodes: []profile.Progress{}}
	_, result.Status = profile.NextWave(nodes, nil)
	for _, n := range nodes {
		if state := n.State(); state != profile.Current || n.Applied.ID != "" {
			result.Nodes = append(result.Nodes, profile.Progress{Node: n.Name, Peer: n.Peer, State: state, Message: explain(n)})
		}
	}
	return result, err
}

func explain(n profile.Node) string {
	switch state := n.State(); {
	case state == profile.Failed:
		return n.Failure
	case state == profile.Skipped:
		return "an admin has excluded it from changes"
	case state == profile.Changing && !n.Online:
		return "it is not responding; `muster node settings skip --node " + n.Name + "` continues without it"
	case state == profile.Unsupported:
		return "its release is too old"
	case state == profile.Diverged:
		return "it runs settings that the leader has no record of"
	case state == profile.Current && len(n.Overridden) > 0:
		return "set or locked on the node: " + strings.Join(n.Overridden, ", ")
	}
	return ""
}

// Observe adds the nodes that need an admin to a snapshot.
func (f *Feature) Observe(_ context.Context, s *problems.Snapshot) error {
	nodes, err := f.loadNodes()
	if err != nil {
		return err
	}
	s.UnappliedSettings = nil
	for _, n := range nodes {
		if n.State() == profile.Changing { // every restart makes a node unresponsive for a moment
			continue
		}
		// Viewers can read problems, and the node's own message may quote a secret.
		if cause, _, _ := strings.Cut(explain(n), ":"); cause != "" && n.State() != profile.Current {
			s.UnappliedSettings = append(s.UnappliedSettings, problems.UnappliedSettings{Node: n.Name, Peer: n.Peer, Cause: cause})
		}
	}
	return nil
}

// serveRetry sends their settings again to failed and diverged nodes. It includes skipped nodes only if the selector
// has a condition.
func (f *Feature) serveRetry(r *http.Request, s selector.Selector) (any, error) {
	return f.editRecords(r, s, "has failed, diverged or been skipped", func(n *profile.Node) (changed bool) {
		if n.Skipped && !s.IsZero() {
			n.Skipped, changed = false, true
		}
		if state := n.State(); state == profile.Failed || state == profile.Diverged {
			n.Resend = n.Resend || state == profile.Diverged || n.RunsUnknownRevision()
			n.Attempt, n.Failure, changed = profile.Revision{}, "", true
		}
		return changed
	})
}

func (f *Feature) serveSkip(r *http.Request, s selector.Selector) (any, error) {
	if s.IsZero() {
		return nil, fmt.Errorf("%w: select the nodes to skip with --node, --in-pool or --with-label", leader.ErrRefused)
	}
	return f.editRecords(r, s, "exists", func(n *profile.Node) bool { n.Skipped = true; return true })
}

// editRecords edits the records of the selected nodes. If none changes, the error names the requirement.
func (f *Feature) editRecords(
	r *http.Request, s selector.Selector, requirement string, edit func(*profile.Node) (changed bool),
) (any, error) {
	if err := s.Validate(); err != nil {
		return nil, fmt.Errorf("%w: %w", leader.ErrRefused, err)
	}
	defer f.wakeRollout()
	var result profile.Selection
	err := f.records.Update(r.Context(), func(tx *leader.Tx[profile.Record]) error {
		nodes, err := f.loadNodes()
		for _, n := range nodes {
			if s.Matches(n.Node) && edit(&n) {
				tx.Put(n.Peer, n.Record)
				result.Nodes = append(result.Nodes, n.Name)
			}
		}
		if leader.ReportChanged(r.Context(), s.String()); err == nil && result.Nodes == nil {
			return fmt.Errorf("%w: %s: no selected node %s", leader.ErrRefused, s, requirement)
		}
		return err
	})
	return result, err
}
