package node

import (
	"context"
	"maps"
	"net/http"
	"net/url"

	"muster/node/access"
	"muster/node/admin"
	"muster/node/api"
	"muster/node/leader"
	"muster/node/peers"
	"muster/offers/acl"
)

// reports returns the handlers for endpoints that report this node's local state, keyed by route pattern.
func (n *Node) reports() map[string]http.Handler {
	return map[string]http.Handler{}
}

// serveMembers serves HTTP requests from other members over the mesh.
func (n *Node) serveMembers(ctx context.Context) error {
	handler := lazyHandler(n.memberHandler)
	return api.Serve(ctx, n.mesh.Listener(peers.HTTPProtocol), handler, peers.MaxHTTPConns, nil, n.log)
}

func (n *Node) memberHandler() http.Handler {
	mux := http.NewServeMux()
	for _, endpoints := range []map[string]http.Handler{n.reports()} {
		for pattern, h := range endpoints {
			mux.Handle(pattern, h)
		}
	}
	n.peers.HandleGathers(mux, n.reports())
	mux.Handle("GET "+serviceUsagePath, peers.Report(func(q url.Values) (any, error) { return n.serviceUsage(q), nil }))
	return n.orUndeclared(leader.Tell, access.GuardDryRun(mux))
}

// serveAgent serves requests to this node's agent API that other members forward.
func (n *Node) serveAgent(ctx context.Context) error {
	return api.Serve(ctx, n.mesh.Listener(peers.OperateProtocol), n.remoteAgentAPI, peers.MaxOperateConns, nil, n.log)
}

// musterHandlers returns the muster-specific endpoints. Both the master API and the agent API serve them, so that a
// client can query any node through any port.
func (n *Node) musterHandlers() map[string]http.Handler {
	out := map[string]http.Handler{}
	for pattern, h := range n.reports() {
		out[pattern] = n.peers.Anywhere(h)
	}
	for _, pattern := range []string{} {
		out[pattern] = n.requireAction(acl.ManageCluster, out[pattern])
	}
	maps.Copy(out, n.peers.AgentAPIs(n.remoteAgentAPI))
	return out
}

// requireAction wraps h so that it serves only principals that the ACLs authorize for the action.
func (n *Node) requireAction(do acl.Action, h http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if err := n.acls.Authorize(api.Principal(r), do); err != nil {
			http.Error(w, err.Error(), http.StatusForbidden)
			return
		}
		h.ServeHTTP(w, r)
	})
}

// routes returns the routes of all features.
func (n *Node) routes() (all []leader.Route) {
	for _, f := range n.features {
		all = append(all, f.Routes()...)
	}
	return all
}

// orUndeclared serves the declared routes to members, and passes other requests to h.
func (n *Node) orUndeclared(p leader.Protocol, h http.Handler) http.Handler {
	return lazyHandler(func() http.Handler {
		mux := n.forwarder.MemberHandler(p)
		mux.Add(access.Undeclared(map[string]http.Handler{"/": admin.FromMembers(h)})...)
		return mux
	})
}
