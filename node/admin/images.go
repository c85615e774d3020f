package admin

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"muster/isolate/image"
	"muster/isolate/image/format"
	"muster/node/auth"
	"muster/node/pushed"
	"muster/offers/acl"
)

// PushedImagesPath lists the pushed images, and deletes one.
const PushedImagesPath = "/muster/v1/images/pushed"

// These paths are served only to members.
const (
	pushedLookupPath = PushedImagesPath + "/lookup"
	pushedSyncPath   = PushedImagesPath + "/sync"
	maxPushedBody    = 256 << 10
)

// SetImageCatalog sets the catalog of pushed images. It must be called before any request is served.
func (l *Leader) SetImageCatalog(c *pushed.Catalog) { l.images = c }

// ForImages returns the handlers that list and delete pushed images. Any node can serve them.
func (l *Leader) ForImages() map[string]http.Handler {
	return l.handlers(map[string]endpoint{
		"GET " + PushedImagesPath:    {may: everyMember, do: l.listImages},
		"DELETE " + PushedImagesPath: {may: operatorOnly, do: l.deleteImage, authorize: l.AuthorizeImage},
	})
}

func (l *Leader) memberImageEndpoints() map[string]endpoint {
	return map[string]endpoint{
		"PUT " + PushedImagesPath: {may: operatorOnly, do: l.putImage, limit: maxPushedBody, authorize: l.AuthorizeImage},
		"GET " + pushedLookupPath: {may: everyMember, do: l.lookupImage},
		"POST " + pushedSyncPath:  {may: everyMember, do: l.syncImages, limit: maxPushedBody},
	}
}

// AuthorizeImage checks that a principal may push or delete the image in the query parameter "name", if there is one.
// A pushed image takes precedence over the image registries. Therefore a deployer that is limited to the group /shop
// may use only names that begin with "shop/".
func (l *Leader) AuthorizeImage(r *http.Request, principal string) error {
	g, _ := l.acls.Grant(principal)
	if g.Role != acl.Deployer {
		return l.acls.Authorize(principal, acl.ManageCluster)
	}
	if g.Group == "" || !r.URL.Query().Has("name") {
		return nil
	}
	text := r.URL.Query().Get("name")
	name, err := format.PushedName(text)
	if err != nil {
		return err
	}
	// A first element that looks like a host name selects an image registry, and "library" holds the official images.
	repository, onHub := strings.CutPrefix(name, "index.docker.io")
	if !onHub || !g.Covers(repository) || strings.HasPrefix(repository, "/library/") {
		return fmt.Errorf("user '%s' is limited to group %s, so the image name %.200q must begin with %q",
			principal, g.Group, text, g.Group[1:]+"/")
	}
	return nil
}

func (l *Leader) requester(r *http.Request) string {
	return cmp.Or(Forwarder(r.Context()), string(l.mesh.ID()))
}

// ListImages returns the pushed images.
func (l *Leader) ListImages(ctx context.Context) ([]pushed.Listed, error) {
	return callLeader[[]pushed.Listed](ctx, l, l.listImages, http.MethodGet, PushedImagesPath, nil)
}

// ListRepository returns the pushed images of one repository. A leader of an earlier release returns all images.
func (l *Leader) ListRepository(ctx context.Context, repository string) ([]pushed.Listed, error) {
	path := PushedImagesPath + "?" + url.Values{"repository": {repository}}.Encode()
	return callLeader[[]pushed.Listed](ctx, l, l.listImages, http.MethodGet, path, nil)
}

func (l *Leader) listImages(r *http.Request) (any, error) {
	repository := r.URL.Query().Get("repository")
	return slices.DeleteFunc(l.images.List(), func(img pushed.Listed) bool {
		return repository != "" && img.Repository() != repository
	}), nil
}

// LookupImage returns the pushed image with a canonical name, or nil if there is none.
func (l *Leader) LookupImage(ctx context.Context, name string) (*image.Source, error) {
	path := pushedLookupPath + "?" + url.Values{"name": {name}}.Encode()
	return callLeader[*image.Source](ctx, l, l.lookupImage, http.MethodGet, path, nil)
}

func (l *Leader) lookupImage(r *http.Request) (any, error) {
	return l.images.Source(r.URL.Query().Get("name")), nil
}

// PutImage records an image that this node holds. authorization is the header of the operator's request, which the
// leader requires if this node may not vote.
func (l *Leader) PutImage(ctx context.Context, img pushed.Image, authorization string) error {
	ctx = context.WithValue(ctx, authorizationKey{}, authorization)
	path := PushedImagesPath + "?" + url.Values{"name": {img.Name}}.Encode()
	_, err := callLeader[struct{}](ctx, l, l.putImage, http.MethodPut, path, img)
	return err
}

type authorizationKey struct{}

func (l *Leader) putImage(r *http.Request) (any, error) {
	var img pushed.Image
	if err := decodeRequest(r, &img); err != nil {
		return nil, err
	}
	// Earlier releases send no name, and do not know users.
	if name := r.URL.Query().Get("name"); name != img.Name && (name != "" || auth.APIToken(r) != "") {
		return nil, fmt.Errorf("%w: the image's name differs from the one in the URL", ErrRefused)
	}
	return struct{}{}, l.images.Put(r.Context(), img, l.requester(r))
}

func (l *Leader) deleteImage(r *http.Request) (any, error) {
	name, err := format.PushedName(r.URL.Query().Get("name"))
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrRefused, err)
	}
	return struct{}{}, l.images.Delete(r.Context(), name)
}

// SyncImages sends this node's report to the leader, and returns the images that this node must hold.
func (l *Leader) SyncImages(ctx context.Context, r pushed.Report) ([]pushed.Image, error) {
	return callLeader[[]pushed.Image](ctx, l, l.syncImages, http.MethodPost, pushedSyncPath, r)
}

func (l *Leader) syncImages(r *http.Request) (any, error) {
	var report pushed.Report
	if err := decodeRequest(r, &report); err != nil {
		return nil, err
	}
	return l.images.Sync(r.Context(), l.requester(r), report)
}
