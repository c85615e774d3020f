package images

import (
	"context"
	"fmt"
	"net/http"
	"net/url"
	"slices"

	"muster/isolate/image"
	"muster/isolate/image/format"
	"muster/node/feature"
	"muster/node/peers"
)

// List returns the pushed images that this node may download. It works on any node.
func (f *Feature) List(ctx context.Context) ([]ImageStatus, error) { return f.listRepository(ctx, "") }

// listRepository is List for one repository.
func (f *Feature) listRepository(ctx context.Context, repository string) ([]ImageStatus, error) {
	return f.queryList(ctx, url.Values{"repository": {repository}})
}

// listForGroup is List without the digests of the images that a group may not run. The group may be "".
func (f *Feature) listForGroup(ctx context.Context, group string) ([]ImageStatus, error) {
	return f.queryList(ctx, url.Values{groupParameter: {group}})
}

func (f *Feature) queryList(ctx context.Context, query url.Values) ([]ImageStatus, error) {
	path := catalogPath
	if f.cfg.Secured() {
		path = usablePath
	}
	path += "?" + query.Encode()
	return feature.Call[[]ImageStatus](ctx, f.cfg.Client, feature.Request{Method: http.MethodGet, Path: path}, nil)
}

func (f *Feature) serveList(r *http.Request) (any, error) { return f.listRequested(r), nil }

func (f *Feature) listRequested(r *http.Request) []ImageStatus {
	repository := r.URL.Query().Get("repository")
	return f.hideForeignDigests(r, slices.DeleteFunc(f.Catalog.List(), func(img ImageStatus) bool {
		return repository != "" && img.Repository() != repository
	}))
}

// lookup returns the pushed image with a canonical name, or nil if there is none.
func (f *Feature) lookup(ctx context.Context, name string) (*image.Source, error) {
	path := lookupPath + "?name=" + url.QueryEscape(name)
	return feature.Call[*image.Source](ctx, f.cfg.Client, feature.Request{Method: http.MethodGet, Path: path}, nil)
}

func (f *Feature) serveLookup(r *http.Request) (any, error) {
	name := r.URL.Query().Get("name")
	found := f.Catalog.Source(name)
	if found != nil && !f.rightsOf(r.Context(), feature.SenderOf(r).Peer).allowName(name) {
		return nil, errNotPlaced
	}
	return found, nil
}

// put records an image that this node holds. r is the operator's request, whose credentials the leader requires if this
// node may not vote.
func (f *Feature) put(ctx context.Context, img Image, r *http.Request) error {
	query := url.Values{"name": {img.Name}, groupParameter: {f.callerGroup(r)}}
	if f.isDeployer(r) {
		query.Set(deployerParameter, "true")
	}
	_, err := feature.Call[struct{}](ctx, f.cfg.Client, feature.Request{
		Method: http.MethodPut, Path: catalogPath + "?" + query.Encode(), Authorization: r.Header.Get("Authorization"),
	}, img)
	return err
}

func (f *Feature) servePut(r *http.Request, img Image) (any, error) {
	if r.URL.Query().Get("name") != img.Name {
		return nil, fmt.Errorf("%w: the image's name differs from the one in the URL", feature.ErrRefused)
	}
	// This can take minutes, so it precedes the checks whose results could change in that time.
	if err := f.checkSenderPossession(r.Context(), feature.SenderOf(r).Peer, f.callerGroup(r), img); err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(r.Context(), 2*peers.RequestTimeout)
	defer cancel()
	r = r.WithContext(ctx)
	if err := f.checkConsumers(r, img.Name); err != nil {
		return nil, err
	}
	pinned, err := f.cfg.PinnedDigests(r.Context(), img.Name)
	if err != nil {
		return nil, feature.WithDefaultStatus(err, http.StatusServiceUnavailable)
	}
	return struct{}{}, f.Catalog.put(r.Context(), img, feature.SenderOf(r).Peer, f.isDeployer(r), pinned)
}

func (f *Feature) serveDelete(r *http.Request) (any, error) {
	name, err := format.PushedName(r.URL.Query().Get("name"))
	if err != nil {
		return nil, fmt.Errorf("%w: %w", feature.ErrRefused, err)
	}
	if err := f.checkConsumers(r, name); err != nil {
		return nil, err
	}
	return struct{}{}, f.Catalog.Delete(r.Context(), name)
}

// sendReport sends this node's report to the leader, and returns the images that this node must hold.
func (f *Feature) sendReport(ctx context.Context, r Report) ([]Image, error) {
	return feature.Call[[]Image](ctx, f.cfg.Client, feature.Request{Method: http.MethodPost, Path: syncPath}, r)
}

func (f *Feature) serveReport(r *http.Request, report Report) (any, error) {
	return f.Catalog.Sync(r.Context(), feature.SenderOf(r).Peer, report)
}
