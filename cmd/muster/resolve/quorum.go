package resolve

import (
	"context"
	"slices"
	"sync"
	"time"

	"muster/cmd/muster/cli"
	"muster/node/apitypes"
	"muster/node/client"
	"muster/p2p/identity"
)

// QuorumReport is the output of `muster cluster quorum`: the leader's view, with the events that all members
// have recorded.
type QuorumReport struct {
	apitypes.QuorumView
	Events []QuorumEvent `json:"events"`

	Names map[string]string `json:"-"` // node names by peer ID
}

// QuorumEvent is an event with the name of the node that recorded it.
type QuorumEvent struct {
	By string `json:"by"`
	apitypes.QuorumEvent
}

// Quorum queries all members of the quorum. It skips those that do not respond in time. Only the leader knows
// how far each member's log lags behind. If it does not respond, the view is that of the connected node.
func Quorum(ctx context.Context, nodes *client.Client) (QuorumReport, error) {
	var members apitypes.NodesView
	if err := nodes.GetJSON(ctx, "/muster/v1/nodes", &members); err != nil {
		return QuorumReport{}, err
	}
	views, err := quorumViews(ctx, nodes, members)
	if err != nil {
		return QuorumReport{}, err
	}
	report := QuorumReport{Events: []QuorumEvent{}, Names: map[string]string{}}
	why := map[string]QuorumEvent{}
	for _, n := range members.Nodes {
		report.Names[string(n.Peer)] = n.Name
		v, ok := views[n.Peer]
		if !ok {
			continue
		}
		if n.Peer == members.Leader || n.Self && report.Node == "" {
			report.QuorumView = v
		}
		for _, e := range v.Events {
			report.Events = append(report.Events, QuorumEvent{n.Name, e})
		}
	}
	slices.SortStableFunc(report.Events, func(a, b QuorumEvent) int { return a.Time.Compare(b.Time) })
	for _, e := range report.Events {
		if e.Node != "" && e.Error == "" {
			why[e.Node] = e
		}
	}
	for _, list := range [][]apitypes.MemberView{report.Voters, report.Standbys} {
		for i := range list {
			list[i].Why = why[list[i].Peer].Reason
		}
	}
	return report, nil
}

// quorumViews concurrently queries the members of the quorum and the connected node.
func quorumViews(ctx context.Context, nodes *client.Client, members apitypes.NodesView) (map[identity.PeerID]apitypes.QuorumView, error) {
	var (
		mu    sync.Mutex
		wg    sync.WaitGroup
		fault error
		views = map[identity.PeerID]apitypes.QuorumView{}
	)
	for _, n := range members.Nodes {
		if !n.Self && (!n.Alive || !slices.Contains([]string{"leader", "voter", "standby"}, n.Role)) {
			continue
		}
		wg.Go(func() {
			ctx, cancel := context.WithTimeout(ctx, 3*time.Second)
			defer cancel()
			var v apitypes.QuorumView
			err := nodes.GetJSON(ctx, cli.NodePath("/muster/v1/quorum", string(n.Peer), nil), &v)
			mu.Lock()
			defer mu.Unlock()
			switch {
			case err == nil:
				views[n.Peer] = v
			case n.Self:
				fault = err
			}
		})
	}
	wg.Wait()
	return views, fault
}
