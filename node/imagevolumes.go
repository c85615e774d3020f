package node

import (
	"context"
	"net/http"

	"muster/node/api"
	"muster/node/apitypes"
	"muster/node/peers"
)

const imageVolumesRoute = "GET " + apitypes.ImageVolumesPath

// imageInspector is an ImageStore that can read an image's configuration.
type imageInspector interface {
	Volumes(ctx context.Context, name string) ([]string, error)
}

// imageVolumes serves imageVolumesRoute.
func (n *Node) imageVolumes(w http.ResponseWriter, r *http.Request) {
	images, ok := n.machine.Images.(imageInspector)
	if !ok {
		http.Error(w, "this node cannot inspect images", http.StatusNotImplemented)
		return
	}
	volumes, err := images.Volumes(r.Context(), r.URL.Query().Get("name"))
	if err != nil {
		http.Error(w, err.Error(), http.StatusUnprocessableEntity)
		return
	}
	peers.WriteJSON(w, apitypes.ImageVolumes{Volumes: append([]string{}, volumes...)})
}

// requireRunRights wraps h so that it serves only principals that may run any image as a service.
func (n *Node) requireRunRights(h http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if err := n.acls.AuthorizeChange(api.Principal(r), "inspect images", "root"); err != nil {
			http.Error(w, err.Error(), http.StatusForbidden)
			return
		}
		h.ServeHTTP(w, r)
	})
}
