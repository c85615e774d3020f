package problemclient

import (
	"cmp"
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
	if members.Leader != "" {
		err := get(ctx, "", fmt.Sprintf("%s?refresh=%t", problems.Path, refresh), &list)
		// A node rejects a route that it does not know with 403, unless the user is an admin.
		if !list.Partial && !hasStatus(err, http.StatusNotFound) && !hasStatus(err, http.StatusForbidden) {
			return list, err
		}
	}
	s := &problems.Snapshot{Time: time.Now(), Unchecked: map[string]string{}}
	get.collectNodes(ctx, members, s)
	if !s.Leaderless {
		get.collectFromLeader(ctx, string(members.Leader), s)
		confined := slices.ContainsFunc(members.Nodes, func(n apitypes.NodeView) bool { return n.Self && n.Confined })
		if confined && len(s.Schedulers) == 0 {
			s.Unchecked["services"] = cmp.Or(s.Unchecked["services"], problems.LoginRequired)
		}
	}
	list = problems.Filter{}.Select(s, problems.Find(s))
	list.Partial = true
	// These routes do not tell which nodes are behind NAT.
	list.Checks = slices.DeleteFunc(list.Checks, func(check string) bool { return check == problems.ToleranceCheck })
	return list, nil
}

// noteFailure ignores the routes that a release lacks, and those that the user may not read.
func noteFailure(s *problems.Snapshot, part string, err error) {
	if err != nil && !hasStatus(err, http.StatusNotFound) && !hasStatus(err, http.StatusForbidden) {
		s.Unchecked[part] = err.Error()
	}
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
		if noteFailure(s, "node reports", err); err == nil {
			s.Reports[peer] = r
		}
	})
}

func (get GetFunc) collectFromLeader(ctx context.Context, leader string, s *problems.Snapshot) {
	ctx, cancel := context.WithTimeout(ctx, 15*time.Second)
	defer cancel()
	read := func(part, path string, into any) { noteFailure(s, part, get(ctx, "", path, into)) }
	var other struct { // the fields of several responses
		Schedulers    []problems.Scheduler
		SecretsLocked bool `json:"secrets_locked"`
		Clusters      []struct {
			Cluster  struct{ Name string }
			Problems []string
		}
	}
	noteFailure(s, "nodes", ReadRows(ctx, get, "nodes", &s.Nodes))
	noteFailure(s, "services", ReadRows(ctx, get, "services", &s.Services))
	noteFailure(s, "jobs", ReadRows(ctx, get, "jobs", &s.Jobs))
	noteFailure(s, "quorum", get(ctx, leader, "/muster/v1/quorum", &other))
	noteFailure(s, "announcement", get(ctx, leader, "/muster/v1/announced", &s.Announcement))
	read("schedulers", "/muster/v1/schedulers", &other)
	read("Kubernetes clusters", "/muster/v1/kubernetes", &other)
	read("guarantees", "/roles", &s.Workloads)
	read("backups", "/v2/backups", &s.Data)
	read("moves", "/v2/moves", &s.Data)
	read("recovery", "/muster/v1/recovery", &s.Data)
	read("images", "/muster/v1/images/pushed", &s.Images)
	read("CSI volumes", "/muster/v1/csi", &s.CSI)
	s.Schedulers = other.Schedulers
	s.SecretsLocked = other.SecretsLocked
	s.Kubernetes = map[string][]string{}
	for _, c := range other.Clusters {
		s.Kubernetes[c.Cluster.Name] = c.Problems
	}
}

// ReadRows reads all pages of one of the web UI's lists. On failure, it leaves rows unchanged.
func ReadRows[T any](ctx context.Context, get GetFunc, list string, rows *[]T) error {
	const pageSize = 1000
	var all []T
	for {
		var page struct{ Rows []T }
		path := fmt.Sprintf("/muster/v1/browse/%s?limit=%d&offset=%d", list, pageSize, len(all))
		if err := get(ctx, "", path, &page); err != nil {
			return err
		}
		if all = append(all, page.Rows...); len(page.Rows) < pageSize {
			*rows = all
			return nil
		}
	}
}
