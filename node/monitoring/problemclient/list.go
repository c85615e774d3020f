package problemclient

import (
	"context"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"muster/node/apitypes"
	"muster/node/client"
	"muster/node/problems"
)

// GetThroughNode returns the GetFunc that sends all requests through one node.
func GetThroughNode(node *client.Client) GetFunc {
	return func(ctx context.Context, peer, path string, into any) error {
		if peer != "" {
			route, query, _ := strings.Cut(path, "?")
			path = strings.TrimSuffix(route+"?node="+url.QueryEscape(peer)+"&"+query, "&")
		}
		return node.GetJSON(ctx, path, into)
	}
}

// List returns the leader's list if there is one, and otherwise a partial list. With refresh, the leader first queries
// every node.
func (get GetFunc) List(ctx context.Context, members apitypes.NodesView, refresh bool) (list problems.List, err error) {
	s := &problems.Snapshot{Time: time.Now(), Unchecked: map[string]string{}}
	if members.Leader != "" {
		err := get(ctx, "", fmt.Sprintf("%s?refresh=%t", problems.Path, refresh), &list)
		confined := slices.ContainsFunc(members.Nodes, func(n apitypes.NodeView) bool { return n.Self && n.Confined })
		switch {
		case confined && (list.Partial || hasStatus(err, http.StatusForbidden)):
			s.Unchecked["services"] = problems.LoginRequired
		case list.Partial:
			s.Unchecked["services"] = causeOfPartial(list)
		default:
			return list, err
		}
	}

	get.collectNodes(ctx, members, s)
	list = problems.Filter{}.Select(s, problems.Find(s))
	list.Partial = true
	// The members do not tell which nodes are behind NAT.
	list.Checks = slices.DeleteFunc(list.Checks, func(check string) bool { return check == problems.ToleranceCheck })
	return list, nil
}

// causeOfPartial returns why a node did not get the leader's list.
func causeOfPartial(list problems.List) string {
	for _, p := range list.Problems {
		if p.Kind == problems.CheckFailed {
			return p.Cause
		}
	}
	return "the leader does not respond"
}

func (get GetFunc) collectNodes(ctx context.Context, members apitypes.NodesView, s *problems.Snapshot) {
	s.Name, s.Leaderless, s.Reports = members.Cluster, members.Leader == "", map[string]problems.Report{}
	var peers []string
	for _, m := range members.Nodes {
		n := problems.Node{
			Peer: string(m.Peer), Agent: m.AgentID, Name: m.Name, Role: m.Role, Zone: m.Zone, Version: m.Version,
			State: "up", Fault: m.Fault, Suspended: m.Suspended, LogLost: m.LogLost, Rejects: m.Refuses != "",
		}
		if !m.Alive {
			n.State, n.Since, n.Fault = "silent", problems.UnixTime(m.LastSeen.Unix()), m.Refuses
			n.Suspended = ""
			if m.TooOld {
				n.Fault = problems.OldRelease
			}
		} else if m.Self || len(peers) < concurrentReports {
			peers = append(peers, n.Peer)
		}
		s.Nodes = append(s.Nodes, n)
	}
	get.Reports(ctx, peers, true, func(peer string, r problems.Report, err error) {
		if err == nil {
			s.Reports[peer] = r
		} else if !hasStatus(err, http.StatusForbidden) { // not every user may read the reports
			s.Unchecked["node reports"] = err.Error()
		}
	})
}
