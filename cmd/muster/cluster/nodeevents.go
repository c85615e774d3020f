package cluster

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"time"

	"muster/cmd/muster/cli"
	"muster/cmd/muster/output"
	"muster/node/apitypes"
	"muster/node/client"
	"muster/p2p/identity"
)

// clusterEvent is a change to the cluster's nodes, leader, join tokens or CA.
type clusterEvent struct {
	Type      string              `json:"type"`
	Node      *apitypes.NodeView  `json:"node,omitempty"`
	Leader    identity.PeerID     `json:"leader,omitempty"`
	Term      uint64              `json:"term,omitempty"`
	Token     *apitypes.TokenView `json:"token,omitempty"`  // never includes the secret
	Joined    []string            `json:"joined,omitempty"` // names of the nodes that joined with Token
	Authority *apitypes.CAView    `json:"authority,omitempty"`
	text      string
}

// watch calls read every second and emits an event for each change, until ctx is done or emit fails. A failed read is
// ignored, unless it is an authorization error, which watch returns.
func watch[V any](ctx context.Context, read func(context.Context) (V, error), diff func(before, now V) []clusterEvent, emit func(text string, e any) error) error {
	var before *V
	wait := cli.Wait{Interval: time.Second}
	err := wait.Await(ctx, func() (bool, error) {
		now, err := read(ctx)
		if cli.HasStatus(err, http.StatusForbidden) {
			return true, err
		} else if err != nil {
			return false, nil
		}
		if before != nil {
			for _, e := range diff(*before, now) {
				if emit(e.text, e) != nil {
					return true, nil // the main event stream gets the same write error and reports it
				}
			}
		}
		before = &now
		return false, nil
	})
	if ctx.Err() != nil {
		return nil
	}
	return err
}

// readJSON returns a function that fetches and decodes the JSON at path.
func readJSON[V any](nodes *client.Client, path string) func(context.Context) (V, error) {
	return func(ctx context.Context) (v V, err error) {
		err = nodes.GetJSON(ctx, path, &v)
		return v, err
	}
}

// nodeEvents returns the events for the differences between two views of the nodes.
func nodeEvents(before, now apitypes.NodesView) (out []clusterEvent) {
	find := func(v apitypes.NodesView, p identity.PeerID) *apitypes.NodeView {
		if i := slices.IndexFunc(v.Nodes, func(n apitypes.NodeView) bool { return n.Peer == p }); i >= 0 {
			return &v.Nodes[i]
		}
		return nil
	}
	for i := range now.Nodes {
		n := &now.Nodes[i]
		add := func(kind, format string, args ...any) {
			out = append(out, clusterEvent{Type: kind, Node: n, text: "node " + n.Name + " " + fmt.Sprintf(format, args...)})
		}
		was := find(before, n.Peer)
		if was == nil {
			add("NODE_ADDED", "joined as %s", n.Role)
			continue
		}
		const updated = "NODE_UPDATED"
		switch {
		case was.Alive && !n.Alive:
			add(updated, "is unresponsive")
		case !was.Alive && n.Alive:
			add(updated, "is responsive again")
		case !was.Started.Equal(n.Started):
			add(updated, "restarted")
		}
		if was.Role != n.Role {
			add(updated, "is now %s (was %s)", n.Role, was.Role)
		}
		if was.Version != n.Version {
			add(updated, "now runs version %s (was %s)", n.Version, was.Version)
		}
		if was.Fault != n.Fault && n.Fault != "" {
			add(updated, "is out of the quorum: %s", n.Fault)
		}
	}
	for i := range before.Nodes {
		if n := &before.Nodes[i]; find(now, n.Peer) == nil {
			out = append(out, clusterEvent{Type: "NODE_REMOVED", Node: n, text: "node " + n.Name + " is no longer a member"})
		}
	}
	if now.Leader != "" && (now.Leader != before.Leader || now.Term != before.Term) {
		name := output.ShortID(string(now.Leader))
		if n := find(now, now.Leader); n != nil {
			name = n.Name
		}
		out = append(out, clusterEvent{Type: "LEADER_CHANGED", Leader: now.Leader, Term: now.Term, text: fmt.Sprintf("node %s is the leader in term %d", name, now.Term)})
	}
	if now.Leader == "" && before.Leader != "" {
		out = append(out, clusterEvent{Type: "LEADER_CHANGED", Term: now.Term, text: "the cluster has no leader"})
	}
	return out
}
