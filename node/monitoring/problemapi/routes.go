package problemapi

import (
	"cmp"
	"context"
	"encoding/json"
	"net/http"
	"net/url"
	"strconv"
	"time"

	"muster/node/client"
	"muster/node/feature"
	"muster/node/problems"
)

const (
	// queryPath is where members query the leader. The public route runs on the receiving node, so that it responds
	// without a leader too.
	queryPath = problems.Path + "/query"
	maxLimit  = 1000
)

type query struct {
	Filter  problems.Filter
	Refresh bool
	Agents  []string `json:",omitempty"` // if set, the response has only the warnings of their nodes
}

// Routes implements feature.Feature.
func (m *Monitor) Routes() []feature.Route {
	return []feature.Route{
		{Pattern: "GET " + problems.Path, At: feature.OnReceiver, Audience: feature.Everyone, Handle: feature.JSON(m.serveList)},
		{
			Pattern: "POST " + queryPath, Audience: feature.Members, Forwarders: feature.AnyMember, Audit: feature.AuditNever,
			Timeout: refreshWait + 3*readWait, Handle: feature.JSONBody(m.serveQuery),
		},
		feature.NodeReportRoute(problems.ReportPath, func(values url.Values) (problems.Report, error) {
			q, err := parseQuery(values, problems.Filter{})
			if err != nil {
				return problems.Report{}, err
			}
			return m.cfg.Report(q.Refresh), nil
		}),
	}
}

func parseQuery(values url.Values, filter problems.Filter) (query, error) {
	refresh, err := strconv.ParseBool(cmp.Or(values.Get("refresh"), "false"))
	if err != nil {
		return query{}, feature.Errorf(http.StatusBadRequest, "refresh is %.40q: use true or false", values.Get("refresh"))
	}
	if text := values.Get("limit"); text != "" {
		if filter.Limit, err = strconv.Atoi(text); err != nil || filter.Limit < 1 || filter.Limit > maxLimit {
			return query{}, feature.Errorf(http.StatusBadRequest, "limit is %.40q: use 1 to %d", text, maxLimit)
		}
	}
	agents := values[problems.AgentParameter]
	if len(agents) > problems.MaxWarnedAgents {
		return query{}, feature.Errorf(http.StatusBadRequest, "%s has %d values: use at most %d",
			problems.AgentParameter, len(agents), problems.MaxWarnedAgents)
	}
	return query{filter, refresh && filter.Group == "", agents}, nil // a group's users may not query all nodes
}

func (m *Monitor) serveList(r *http.Request) (any, error) {
	q, err := parseQuery(r.URL.Query(), m.cfg.Filter(r))
	if err != nil {
		return nil, err
	}
	if err = feature.ErrNoLeader; m.cfg.HasLeader() {
		var list problems.List
		request := feature.Request{Method: http.MethodPost, Path: queryPath}
		if list, err = feature.Call[problems.List](r.Context(), m.cfg.Client, request, q); err == nil {
			return list, nil
		}
	}
	s := &problems.Snapshot{Time: time.Now(), Cluster: m.cfg.Members()}
	if s.Leaderless = !m.cfg.HasLeader(); !s.Leaderless {
		s.Unchecked = map[string]string{"services": err.Error()}
	}
	list := q.Filter.Select(s, problems.Find(s))
	list.Partial = true
	return list, nil
}

func (m *Monitor) serveQuery(r *http.Request, q query) (any, error) {
	if len(q.Agents) > 0 {
		return m.nodeWarnings(r.Context(), q)
	}
	latest, err := m.read(r.Context(), q.Refresh)
	if err != nil {
		return nil, err
	}
	return q.Filter.Select(&latest.Snapshot, latest.problems), nil
}

// getFromPeer is a problemclient.GetFunc over the mesh.
func (m *Monitor) getFromPeer(ctx context.Context, peer, path string, into any) error {
	body, err := m.cfg.Client.Send(ctx, feature.Request{Method: http.MethodGet, Path: path, Peer: peer}, nil)
	if err != nil {
		return &client.StatusError{Code: feature.Status(err), Text: err.Error()}
	}
	return json.Unmarshal(body, into)
}
