package node

import (
	"cmp"
	"context"
	"net/http"
	"net/url"

	"muster/node/api"
	"muster/node/apitypes"
	"muster/node/volumes/volumeapi"
	"muster/offers/acl"
)

const listVolumesRoute = "GET " + apitypes.VolumesPath

func (n *Node) volumeAPI() volumeapi.API {
	return volumeapi.API{Node: n.cfg.Name, Agent: n.agent, ACLs: n.acls, Principal: api.Principal}
}

func (n *Node) listVolumes(q url.Values) (any, error) {
	return n.volumeAPI().List(context.Background(), q)
}

// limitVolumeList adds the caller's group to the filters of a request, before any node is queried.
func (n *Node) limitVolumeList(h http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		q := r.URL.Query()
		g, _ := n.acls.Grant(api.Principal(r)) // other principals have no group
		if g.Role == acl.Viewer && q.Has("directories") {
			http.Error(w, "directories: viewers may not look inside volumes", http.StatusForbidden)
			return
		}
		if g.Group != "" {
			q.Add("group", g.Group)
			r = r.Clone(r.Context())
			r.URL.RawQuery = q.Encode()
		}
		h.ServeHTTP(w, r)
	})
}

// volumeChanges returns the routes that change the volumes of the node in the parameter "node". They go through that
// node's agent API, which authenticates the caller again, so a member cannot delete data with its own keys.
func (n *Node) volumeChanges(agents http.Handler) map[string]http.Handler {
	routes := n.volumeAPI().Changes()
	for pattern := range routes {
		routes[pattern] = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			r.SetPathValue("node", cmp.Or(r.URL.Query().Get("node"), string(n.mesh.ID())))
			r.SetPathValue("path", r.URL.Path[1:])
			agents.ServeHTTP(w, r)
		})
	}
	return routes
}
