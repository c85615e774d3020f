package images

import (
	"cmp"
	"context"
	"net/http"

	"muster/isolate/image"
	"muster/node/feature"
)

// Tenants applies the policy of groups to pushed images, which it identifies by their canonical names. It is used only
// on the leader.
type Tenants interface {
	// MayUseImage reports whether the tasks of a group may run a pushed image.
	MayUseImage(group, name string) bool
	// CheckImageChange returns an error if an image runs in tasks that have more rights than the users of a group.
	CheckImageChange(ctx context.Context, group, name string) error
}

// groupParameter carries the caller's group to another node, which does not always receive the principal.
const groupParameter = "callerGroup"

// callerGroup returns the group to which the caller is limited, or "". The parameter cannot lift a user's limit.
func (f *Feature) callerGroup(r *http.Request) string {
	g, _ := f.cfg.ACLs.Grant(feature.Principal(r)) // other principals have no group
	return cmp.Or(g.Group, r.URL.Query().Get(groupParameter))
}

// forwardGroup is a Route.Receive that sets groupParameter.
func (f *Feature) forwardGroup(next feature.Handler) feature.Handler {
	return func(w http.ResponseWriter, r *http.Request) error {
		if group := f.callerGroup(r); group != "" {
			query := r.URL.Query()
			query.Set(groupParameter, group)
			r = r.Clone(r.Context())
			r.URL.RawQuery = query.Encode()
		}
		return next(w, r)
	}
}

// checkConsumers returns an error if the caller's group may not replace or delete an image.
func (f *Feature) checkConsumers(r *http.Request, name string) error {
	if group := f.callerGroup(r); group != "" {
		return f.cfg.Tenants().CheckImageChange(r.Context(), group, name)
	}
	return nil
}

// hideForeignDigests removes the digests of other groups' images. A push may reuse the blobs that remain.
func (f *Feature) hideForeignDigests(r *http.Request, list []ImageStatus) []ImageStatus {
	group := f.callerGroup(r)
	for n, img := range list {
		if group != "" && !f.cfg.Tenants().MayUseImage(group, img.Name) {
			list[n].Contents = image.Contents{Platform: img.Platform}
		}
	}
	return list
}

// HasTenants implements image.Cluster.
func (c imageCluster) HasTenants() bool {
	select {
	case <-c.f.cfg.HasTenants:
		return true
	default:
		return false
	}
}
