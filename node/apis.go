package node

import (
	"context"
	"net/http"
	"slices"
	"sync"

	"muster/node/api"
	"muster/node/api/agentapi"
	"muster/node/api/files"
	"muster/node/api/masterapi"
	"muster/node/feature"
	"muster/node/frameworks/builtin"
	"muster/node/peers"
	"muster/node/users/userapi"
)

// serveMembers serves the HTTP requests that other members send over the mesh protocol with the given name.
func (n *Node) serveMembers(ctx context.Context, p feature.Protocol, name string, maxConnections int) error {
	handler := lazyHandler(func() http.Handler { return n.peers.AbortWhenSecured(n.forwarder.MemberHandler(p)) })
	return api.Serve(ctx, n.peers.Listener(name, maxConnections), handler, maxConnections, nil, n.log)
}

// serveAgent serves requests to this node's agent API that other members forward.
func (n *Node) serveAgent(ctx context.Context) error {
	handler := lazyHandler(func() http.Handler {
		proxy := n.peers.AgentProxy(n.remoteAgentAPI)
		return n.peers.AbortWhenSecured(n.forwarder.AgentAPIHandler(n.remoteAgentAPI, proxy))
	})
	listener := n.peers.Listener(peers.AgentAPIProtocol, peers.MaxAgentAPIConns)
	return api.Serve(ctx, listener, handler, peers.MaxAgentAPIConns, nil, n.log)
}

// routes returns the routes of all features.
func (n *Node) routes() (all []feature.Route) {
	for _, f := range n.features {
		all = append(all, f.Routes()...)
	}
	return all
}

// agentProxyRoutes declares the routes that go through the agent API of a node.
func (n *Node) agentProxyRoutes() []feature.Route {
	proxy := n.peers.AgentProxy(lazyHandler(func() http.Handler { return n.remoteAgentAPI })) // Run sets it
	return append(peers.AgentRoutes(proxy), n.volumeAPI.Routes(proxy)...)
}

// handlers builds both HTTP APIs, and the handler of the executors' socket.
func (n *Node) handlers() (masterAPI, agentAPI, socket http.Handler) {
	cfg := api.Config{
		Images:         n.machine.Images,
		Attacher:       n.machine.Attacher,
		ACLs:           n.acls,
		GroupEntry:     n.services.Groups.EntryGuard(n.agent.SandboxTasks, n.network.Tenants).Authorize,
		Version:        ownVersion(n.cfg.Version),
		Started:        float64(n.started.UnixNano()) / 1e9,
		Verbosity:      n.verbosity,
		AgentID:        n.peers.AgentID,
		NodeObstacle:   builtin.NodeObstacle,
		Log:            n.log,
		Leader:         n.peers.LeaderAPI,
		ClusterMetrics: n.gauges.FetchClusterMetrics,
		AnonymousReads: n.cfg.AllowsAnonymousReads(),
	}
	cfg.Auth, cfg.Access, cfg.TrustContainers = n.auth, n.access.Wrap, n.cfg.Secrets == ""
	cfg.Confined, cfg.RelayRead = n.peers.SelfConfined, n.peers.RelayRead
	cfg.HostNames = n.tls.HostNames()
	cfg.RootTokenFile = func() string {
		if !n.auth.AcceptsRoot() {
			return ""
		}
		return userapi.RootTokenFile(n.cfg)
	}
	caller, unknown := n.callerResolver()
	n.caller = caller
	if n.cfg.Secrets == "" && !n.cfg.TaskCalls {
		if unknown != nil {
			n.log.Warn("tasks on the host network can call this node's APIs without credentials; set secrets to require authentication", "err", unknown)
		}
		cfg.RejectTasks = caller != nil
	}
	files := files.New(n.agent, n.cfg.LogFile, n.acls).WithGroupEntry(cfg.GroupEntry)
	n.files = files
	withFlags := func(listen string) api.Config {
		cfg := cfg
		cfg.Flags = n.flags(listen)
		return cfg
	}
	diagnosis := n.diagnosisRoutes()
	n.remoteAgentAPI = lazyHandler(func() http.Handler {
		return agentapi.NewRemote(withFlags(n.cfg.AgentAPI), n.agent, n.monitor, files, n.metrics,
			slices.Concat(n.volumeAPI.ChangeRoutes(), diagnosis, n.logAPI.AgentRoutes()))
	})
	socket = lazyHandler(func() http.Handler { return agentapi.NewSocket(cfg, n.agent, n.images.MirrorHandler()) })
	own := sync.OnceValue(func() []feature.Route { return n.forwarder.ClientRoutes(feature.Tell) })
	agentAPI = lazyHandler(func() http.Handler {
		return agentapi.New(withFlags(n.cfg.AgentAPI), n.agent, n.monitor, files, n.metrics,
			slices.Concat(own(), diagnosis, n.logAPI.AgentRoutes()))
	})
	return lazyHandler(func() http.Handler {
		cluster := slices.Concat(own(), n.forwarder.ClientRoutes(feature.Services))
		return masterapi.New(withFlags(n.cfg.API), n.gateway, n.views, files, n.metrics, cluster)
	}), agentAPI, socket
}

// lazyHandler returns a handler that calls build at its first request. Most workers never receive a request on most of
// their APIs, and the routes take time and memory to build.
func lazyHandler(build func() http.Handler) http.Handler {
	handler := sync.OnceValue(build)
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { handler().ServeHTTP(w, r) })
}
