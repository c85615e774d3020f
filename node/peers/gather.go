package peers

import (
	"context"
	"encoding/json"
	"net"
	"net/http"
	"net/url"
	"strings"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"muster/node/feature"
	"muster/p2p/directory"
)

const (
	// gatherPrefix is a URL path prefix. A member prepends it to an endpoint's path to have the leader query that
	// endpoint on all nodes.
	gatherPrefix = "/all"

	// maxDirectGather is the largest cluster in which a node queries all other nodes itself. In a larger cluster it
	// delegates the query to the leader, which is already connected to every node.
	maxDirectGather = 64

	// A query of all nodes contacts 5 % of the nodes at a time, within these limits.
	minConcurrentQueries, maxConcurrentQueries = 16, 256

	maxGatherTime = 20 * time.Second
)

// ownReport returns this node's response to a query.
type ownReport func(query url.Values) (any, error)

// gather sends a request to every member and responds with the combined results.
func (p *Peers) gather(rt *feature.Route, w http.ResponseWriter, r *http.Request) error {
	if p.mesh.Directory().Size() > maxDirectGather && p.gatherAtLeader(w, r) {
		return nil
	}
	all, err := p.collect(rt, r.URL)
	if err != nil {
		return err
	}
	return feature.WriteJSON(w, all)
}

// gatherConfined is gather on a confined node. A voter queries the nodes for a user. Root gets only this node's report,
// unless every member may read the others.
func (p *Peers) gatherConfined(rt *feature.Route, w http.ResponseWriter, r *http.Request) error {
	own := p.report(rt, r.URL.Path)
	if isRoot(r) && rt.AllowConfined && p.mesh.Directory().Size() <= maxDirectGather {
		return p.gather(rt, w, r)
	}
	out := NodeResponses[any]{Unreachable: []UnreachableNode{}}
	if !isRoot(r) {
		slow, bodiless := *rt, r.Clone(r.Context())
		slow.Timeout, bodiless.Body, bodiless.ContentLength = rt.Timeout+maxGatherTime, http.NoBody, 0
		err := feature.ErrNoLeader
		for _, voter := range p.votersForRead(false) {
			var response *http.Response
			if response, err = p.send(&slow, string(voter), bodiless); err == nil {
				passOnOutcome(r.Context(), w, response)
				return nil
			}
		}
		for _, d := range p.everyMember(r.Context()) {
			if d.Peer != p.mesh.ID() {
				out.Unreachable = append(out.Unreachable, UnreachableNode{Node: d.Name, Reason: err.Error()})
			}
		}
	}
	mine, err := own(r.URL.Query())
	if err != nil {
		return err
	}
	out.Nodes = []any{mine}
	return feature.WriteJSON(w, out)
}

// gatherAtLeader forwards a query of all nodes to the leader. It returns false, without responding, if this node must
// query them itself.
func (p *Peers) gatherAtLeader(w http.ResponseWriter, r *http.Request) bool {
	to := p.Leadership().Leader
	if to == "" || to == p.mesh.ID() {
		return false
	}
	query := r.URL.Query()
	query.Del("node")
	u := url.URL{
		Scheme: "http", Host: net.JoinHostPort(string(to), "0"),
		Path: gatherPrefix + r.URL.Path, RawQuery: query.Encode(),
	}
	request, err := http.NewRequestWithContext(r.Context(), http.MethodGet, u.String(), nil)
	var response *http.Response
	if err == nil {
		response, err = exchange(p.transport, request, maxGatherTime+RequestTimeout)
	}
	if err != nil {
		http.Error(w, "failed to query all nodes through the leader: "+err.Error(), http.StatusServiceUnavailable)
		return true
	}
	CopyResponse(w, response)
	return true
}

// collect queries all members for a report and returns their responses as a NodeResponses. In a large cluster,
// concurrent requests for the same URL share one result.
func (p *Peers) collect(rt *feature.Route, what *url.URL) (any, error) {
	query := func() (any, error) {
		mine, err := p.report(rt, what.Path)(what.Query())
		if err != nil {
			return nil, err
		}
		timeout := min(2*RequestTimeout+time.Duration(p.mesh.Directory().Size())*time.Millisecond, maxGatherTime)
		ctx, cancel := context.WithTimeoutCause(context.Background(), timeout, errLate)
		defer cancel()
		agents := sync.OnceValue(p.registeredAgents)
		return queryAll(p.everyMember(ctx), func(d directory.Node) (json.RawMessage, error) {
			if d.Peer == p.mesh.ID() {
				return json.Marshal(mine)
			}
			report, err := p.RequestJSON(ctx, what, d)
			if err == nil && p.IsConfined(string(d.Peer)) {
				if report, err = normalizeReport(rt, d.Name, report); err != nil {
					return nil, err
				}
				return attributeReport(report, d, func() string { return p.verifiedHostname(d, agents()) })
			}
			return report, err
		}), nil
	}
	if p.mesh.Directory().Size() <= maxDirectGather {
		return query()
	}
	all, err, _ := p.gathers.Do(what.String(), query)
	return all, err
}

// queryAll calls query for each member concurrently.
func queryAll(members []directory.Node, query func(directory.Node) (json.RawMessage, error)) NodeResponses[json.RawMessage] {
	answers, errs := make([]json.RawMessage, len(members)), make([]error, len(members))
	var g errgroup.Group
	g.SetLimit(min(max(len(members)/20, minConcurrentQueries), maxConcurrentQueries))
	for i, d := range members {
		g.Go(func() error {
			answers[i], errs[i] = query(d)
			return nil
		})
	}
	_ = g.Wait() // no goroutine returns an error
	out := NodeResponses[json.RawMessage]{Nodes: []json.RawMessage{}, Unreachable: []UnreachableNode{}}
	for i, d := range members {
		if errs[i] != nil {
			out.Unreachable = append(out.Unreachable, UnreachableNode{Node: d.Name, Reason: errs[i].Error()})
			continue
		}
		out.Nodes = append(out.Nodes, answers[i])
	}
	return out
}

// gatherRoute returns the route by which another member makes this node query all nodes.
func (p *Peers) gatherRoute(rt *feature.Route) feature.Route {
	path := strings.TrimPrefix(rt.Pattern, "GET ")
	all := feature.NodeReportRoute(gatherPrefix+path, func(query url.Values) (any, error) {
		return p.collect(rt, &url.URL{Path: path, RawQuery: query.Encode()})
	})
	all.Audience, all.Forwarders = feature.Members, rt.Forwarders
	return all
}

// report returns this node's own part of a query of all nodes.
func (p *Peers) report(rt *feature.Route, path string) ownReport {
	return func(query url.Values) (any, error) {
		r := &http.Request{Method: http.MethodGet, URL: &url.URL{Path: path, RawQuery: query.Encode()}, Body: http.NoBody}
		body, err := record(rt, feature.WithSender(r, p.self()))
		return json.RawMessage(body), err
	}
}
