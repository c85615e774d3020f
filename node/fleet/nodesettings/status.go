package nodesettings

import (
	"context"
	"fmt"
	"net/http"
	"strings"

	"muster/node/feature"
	"muster/node/fleet/profile"
	"muster/node/fleet/rollout"
	"muster/node/fleet/selector"
	"muster/node/fleet/waves"
	"muster/node/problems"
)

func (f *Feature) serveRollout(*http.Request) (any, error) { return f.status() }

func (f *Feature) status() (profile.Rollout, error) {
	v, err := f.cfg.Rollouts.View(waves.Settings)
	if err != nil {
		return profile.Rollout{}, err
	}
	result := profile.Rollout{Status: v.Rollout.State, Reason: v.Rollout.Reason, Pace: v.Rollout.Pace, Nodes: []profile.Progress{}}
	if result.Status == waves.None {
		result.Status = waves.Complete
	}
	shared := map[string]waves.NodeStatus{}
	for _, n := range v.Rollout.Nodes {
		shared[n.Peer] = n
	}
	for _, m := range v.Nodes {
		n := v.Progress.(*progress).nodes[m.Peer]
		row := profile.Progress{Node: n.Name, Peer: n.Peer, State: n.State(), Message: explain(n)}
		switch s := shared[n.Peer]; s.State {
		case waves.Failed, waves.Offline:
			row.State, row.Message = profile.State(s.State), s.Reason
		case waves.Pending:
			row.Message = s.Reason
		case waves.Lost:
			row.State, row.Message = profile.Pending, "it lost contact with the leader during its trial, and will be retried"
		}
		if row.State != profile.Current || n.Applied.ID != "" {
			result.Nodes = append(result.Nodes, row)
		}
	}
	return result, nil
}

func explain(n profile.Node) string {
	switch state := n.State(); {
	case state == profile.Failed:
		return n.Failure
	case state == profile.Skipped:
		return "an admin has excluded it from changes"
	case state == profile.Changing && !n.Online:
		return "it is not responding; `muster rollout skip settings --node " + n.Name + "` continues without it"
	case n.Wanted.Unreadable() != "":
		return "its " + n.Wanted.Unreadable() + " cannot be decrypted; run `muster secret key import FILE`, " +
			"or rotate a lost key and set it again"
	case state == profile.Diverged:
		return "it runs settings that the leader has no record of"
	case state == profile.Current && len(n.Overridden) > 0:
		return "set or locked on the node: " + strings.Join(n.Overridden, ", ")
	}
	return ""
}

// Observe adds the nodes that need an admin to a snapshot.
func (f *Feature) Observe(_ context.Context, s *problems.Snapshot) error {
	status, err := f.status()
	if err != nil {
		return err
	}
	s.UnappliedSettings = nil
	for _, n := range status.Nodes {
		// Viewers can read problems, and the node's own message may quote a secret.
		cause, _, _ := strings.Cut(n.Message, ":")
		switch n.State {
		case profile.Current, profile.Changing, profile.Offline:
			continue
		case profile.Pending:
			cause = fmt.Sprintf("an admin has %s the rollout", status.Status)
			if status.Status != waves.Canceled && status.Status != waves.Paused {
				continue
			}
		}
		s.UnappliedSettings = append(s.UnappliedSettings, problems.UnappliedSettings{Node: n.Node, Peer: n.Peer, Cause: cause})
	}
	return nil
}

// serveAction returns the handler of Resume or Skip that responds with the affected nodes.
func (f *Feature) serveAction(action waves.Action) feature.Handler {
	return feature.JSONBody(func(r *http.Request, s selector.Selector) (any, error) {
		feature.ReportChanged(r.Context(), s.String())
		result := f.selection(s)
		_, err := f.cfg.Rollouts.Edit(r, waves.Settings, func(tx *rollout.Tx, v rollout.View) error {
			if action == waves.Resume {
				result.Nodes = []string{}
				for _, m := range tx.Resumable(v, s) {
					result.Nodes = append(result.Nodes, m.Name)
				}
				if c := v.Control; len(result.Nodes)+len(c.Leftovers)+c.Suspicion.Batches == 0 && c.Halt == "" && c.Stop == "" {
					return fmt.Errorf("%w: %s: no selected node has failed, diverged or been skipped", feature.ErrRefused, s)
				}
			}
			return tx.Act(v, action, waves.ActionRequest{Selector: s})
		})
		return result, err
	})
}
