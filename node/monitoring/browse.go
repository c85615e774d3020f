package monitoring

import (
	"context"
	"net/http"
	"time"

	"muster/node/api"
	"muster/node/api/browse"
	"muster/node/api/nodetable"
	"muster/node/apitypes"
	"muster/node/feature"
	"muster/node/netmap"
	"muster/node/network"
	"muster/node/peers"
	"muster/node/problems"
	"muster/offers/acl"
	"muster/p2p/directory"
)

// sitesTimeout is how long a follower waits for the leader before it lists the sites without their health.
const sitesTimeout = 3 * time.Second

// browseRoutes declares the web UI's cluster-wide queries.
func (f *Feature) browseRoutes() []feature.Route {
	here := f.browse(f.ACLs)
	h, unknown := feature.FromHTTPHandler(f.browseAnywhere(here)), "GET "+browse.Path+"{what}"
	routes := []feature.Route{
		{Pattern: unknown, Handle: h, At: feature.OnReceiver, Authorize: feature.ByHandler},
		{ // No ACLs apply, because members forward only requests from callers that may view everything.
			Pattern: unknown, Handle: feature.FromHTTPHandler(f.browse(nil)), At: feature.OnReceiver,
			Audience: feature.Members, Forwarders: feature.AnyMember,
		},
	}
	add := func(a feature.Audience, lists ...string) {
		for _, list := range lists {
			pattern := "GET " + browse.Path + list
			routes = append(routes, feature.Route{Pattern: pattern, Handle: h, At: feature.OnReceiver, Audience: a})
		}
	}
	add(feature.Everyone, "overview", "tasks", "task", "log-sources", "nodes")
	add(feature.ClusterReaders, "sites", "frameworks", "roles", "offers")
	return append(routes, f.nodeTableRoute(feature.FromHTTPHandler(here)))
}

// nodeTableRoute declares the table of nodes. It runs on the leader, which knows the health of services. If the leader
// is missing, the receiving node serves the other columns, unless it is confined.
func (f *Feature) nodeTableRoute(serve feature.Handler) feature.Route {
	return feature.Route{
		Pattern: "GET " + nodetable.Path, Handle: serve,
		Audience: feature.Everyone, Protocol: feature.Services, Forwarders: feature.AnyMember,
		Receive: func(forward feature.Handler) feature.Handler {
			return func(w http.ResponseWriter, r *http.Request) error {
				if !f.Peers.SelfConfined() && f.Peers.Leadership().Leader == "" {
					return serve(w, r)
				}
				return forward(w, r)
			}
		},
	}
}

// browse returns the handler for the web UI's cluster-wide queries. Responses are filtered by acls.
func (f *Feature) browse(acls *acl.Rules) http.Handler {
	return browse.New(browse.Config{
		Snapshot: f.Views.Snapshot, AwaitedTasks: f.Views.TasksOfUnregisteredAgents, Members: f.Members, ACLs: acls,
		Facts: f.Facts,
	})
}

// browseAnywhere returns the handler for the web UI's queries on any node. A node that has the cluster view responds
// directly. A follower that is still fetching the view forwards the request to the leader. So does any follower for the
// sites, because only the leader knows the health of their services.
func (f *Feature) browseAnywhere(here http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		ctx, forward := r.Context(), !f.Views.Ready() && !f.HasACLFile && f.seesEverything(r)
		if !forward && r.URL.Path == browse.Path+"sites" {
			limited, cancel := context.WithTimeout(ctx, sitesTimeout)
			defer cancel()
			ctx, forward = limited, true
		}
		if to, ok := f.remoteLeader(); ok && forward {
			if response, err := f.Peers.Request(ctx, r.Method, r.URL, to); err == nil {
				peers.CopyResponse(w, response)
				return
			}
		}
		here.ServeHTTP(w, r)
	})
}

func (f *Feature) seesEverything(r *http.Request) bool {
	return api.Config{ACLs: f.ACLs}.Visibility(r).Unrestricted()
}

// remoteLeader returns the leader if a query can be forwarded there. It rejects those of a confined node.
func (f *Feature) remoteLeader() (directory.Node, bool) {
	if f.Peers.SelfConfined() {
		return directory.Node{}, false
	}
	d, known := f.Mesh.Directory().Node(f.Peers.Leadership().Leader)
	return d, known && d.Alive && d.Peer != f.Mesh.ID()
}

// Members returns the cluster members in the form that the web UI displays.
func (f *Feature) Members() []browse.Member {
	nodes := f.Peers.Nodes(context.Background()).Nodes
	m := f.Map()
	out := make([]browse.Member, 0, len(nodes))
	for _, v := range nodes {
		member := browse.Member{
			Peer: string(v.Peer), Name: v.Name, Hostname: v.Hostname, AgentID: v.AgentID, Role: v.Role, Alive: v.Alive,
			Self: v.Self, Zone: apitypes.FormatZone(v.Zone), Version: v.Version,
			Address: v.Identifiers().Address, Fault: v.Fault, Suspended: v.Suspended, LogLost: v.LogLost,
			RejectReason: v.Refuses, Started: v.Started, LastSeen: v.LastSeen, Site: network.SiteOf(m, v.Peer, v.Zone),
			ServesClients: len(v.APIs) > 0 && !v.Confined,
		}
		if v.TooOld {
			member.Fault = problems.OldRelease
		}
		if !v.Alive && f.Mesh.MissedRotation(v.Peer) {
			member.Fault = problems.MissedRotation
		}
		if d, known := f.Mesh.Directory().SharedNode(v.Peer); known {
			member.NAT = d.Reach == directory.ReachRelayed
			member.Relayed = member.NAT && !d.ReachDisputed // as in the choice of voters
		}
		if mapped := m.Nodes[netmap.NodeID(v.Peer)]; mapped != nil {
			if member.Ingress = mapped.Ingress; mapped.NAT.IsValid() {
				member.NAT, member.PublicAddress = true, mapped.NAT.String()
			}
		}
		out = append(out, member)
	}
	return out
}
