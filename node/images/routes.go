package images

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"path"
	"slices"
	"strings"
	"time"

	"muster/isolate/image/format"
	"muster/isolate/image/registryconfig"
	"muster/node/apitypes"
	"muster/node/feature"
	"muster/offers/acl"
)

const (
	cachePath     = "/muster/v1/images"
	uploadsPath   = cachePath + "/uploads"
	wakePath      = cachePath + "/wake"
	prefetchPath  = cachePath + "/prefetch"
	resolvePath   = cachePath + "/resolve"
	platformsPath = cachePath + "/platforms"
	obsoletePath  = cachePath + "/obsolete-layers"
	catalogPath   = cachePath + "/pushed"
	lookupPath    = catalogPath + "/lookup"
	syncPath      = catalogPath + "/sync"
	usablePath    = catalogPath + "/usable"
	permitPath    = catalogPath + "/permit"
	leasePath     = catalogPath + "/lease"
)

// Limits on request bodies, in bytes.
const (
	maxCatalogBody  = 256 << 10
	maxReportBody   = 1 << 20 // a digest for each of limits.ImageNames
	maxPrefetchBody = 4 << 20
)

// putTimeout allows for checkSenderPossession, which may read a whole image over a slow link.
const putTimeout = 6 * time.Hour

var errNoCache = feature.Errorf(http.StatusNotImplemented, "this node has no image store")

// Routes implements feature.Feature.
func (f *Feature) Routes() []feature.Route {
	return slices.Concat(f.catalogRoutes(), f.pushRoutes(), f.cacheRoutes())
}

// catalogRoutes returns the routes that run on the leader.
func (f *Feature) catalogRoutes() []feature.Route {
	return []feature.Route{
		{
			Pattern: "GET " + catalogPath, Handle: feature.JSON(f.serveList), Receive: f.forwardGroup,
			Audience: feature.Everyone, Forwarders: feature.AnyMember,
		},
		{
			Pattern: "DELETE " + catalogPath, Handle: feature.JSON(f.serveDelete), Receive: f.forwardGroup,
			Audience: feature.Deployers, Forwarders: feature.Operators, Authorize: f.authorizeName,
		},
		{
			Pattern: "PUT " + catalogPath, Handle: feature.JSONBody(f.servePut), MaxBody: maxCatalogBody, Timeout: putTimeout,
			Audience: feature.Members, Forwarders: feature.Operators, Authorize: f.authorizeName,
		},
		{
			Pattern: "POST " + apitypes.ExpireImagesPath, Handle: feature.JSON(f.serveExpire), DryRun: true,
			Audience: feature.Deployers, Forwarders: feature.Operators, Authorize: f.authorizeExpire,
		},
		{
			Pattern: "POST " + leasePath, Handle: feature.JSON(f.serveLease),
			Audience: feature.Members, Forwarders: feature.Operators, Authorize: f.authorizeName,
		},
		{
			Pattern: "GET " + usablePath, Handle: feature.JSON(f.serveUsable),
			Audience: feature.Members, Forwarders: feature.AnyMember, AllowConfined: true,
		},
		{
			Pattern: "POST " + permitPath, Handle: feature.JSONBody(f.servePermit),
			Audience: feature.Members, Forwarders: feature.AnyMember, AllowConfined: true,
		},
		{
			Pattern: "GET " + lookupPath, Handle: feature.JSON(f.serveLookup),
			Audience: feature.Members, Forwarders: feature.AnyMember, AllowConfined: true,
		},
		{
			Pattern: "POST " + obsoletePath, Handle: feature.JSONBody(f.serveObsoleteLayers), MaxBody: maxCatalogBody,
			Audience: feature.Members, Forwarders: feature.AnyMember, AllowConfined: true,
		},
		{
			Pattern: "POST " + syncPath, Handle: feature.JSONBody(f.serveReport), MaxBody: maxReportBody,
			Audience: feature.Members, Forwarders: feature.AnyMember, AllowConfined: true,
		},
	}
}

// pushRoutes returns the download of an image, and the steps of a push. Only the last step is audited.
func (f *Feature) pushRoutes() []feature.Route {
	routes := []feature.Route{
		{Pattern: "GET " + cachePath + "/archive", Handle: f.serveArchive, Receive: f.withLease},
		{Pattern: "POST " + uploadsPath, Handle: f.planUpload, Audit: feature.AuditNever},
		{Pattern: "PUT " + uploadsPath, Handle: f.uploadChunk, Audit: feature.AuditNever, MaxBody: apitypes.MaxImageChunk},
		{Pattern: "POST " + cachePath + "/push", Handle: f.publishImage, Audit: feature.AuditAtEnd},
	}
	for i := range routes {
		rt := &routes[i]
		rt.At, rt.Handle = feature.OnReceiver, f.requireCache(rt.Handle)
		rt.Audience, rt.Authorize = feature.Deployers, f.authorizeName
	}
	return routes
}

// cacheRoutes returns the routes for the image store of one node.
func (f *Feature) cacheRoutes() []feature.Route {
	return []feature.Route{
		feature.NodeReportRoute(cachePath, func(url.Values) (apitypes.ImagesView, error) {
			return f.cached(), nil
		}),
		{
			Pattern: "DELETE " + cachePath, Handle: f.requireCache(f.removeImage), At: feature.OnNamedNode,
			Forwarders: feature.AnyMember, Authorize: f.authorizePrune,
		},
		{
			Pattern: "POST " + cachePath + "/prune", Handle: f.requireCache(f.pruneImages), At: feature.OnNamedNode,
			Forwarders: feature.AnyMember, Authorize: f.authorizePrune, Audit: feature.AuditAtEnd,
		},
		{
			Pattern: "POST " + cachePath + "/pull", Handle: f.requireCache(f.pullImage), At: feature.OnNamedNode,
			Audience: feature.ClusterDeployers, Forwarders: feature.AnyMember, Authorize: f.authorizeName,
			Audit:   feature.AuditAtEnd,
			Receive: func(next feature.Handler) feature.Handler { return f.withLease(f.reportPull(next)) },
		},
		{
			Pattern: "GET " + apitypes.ImageVolumesPath, Handle: f.imageVolumes, At: feature.OnNamedNode,
			Audience: feature.Deployers, Forwarders: feature.AnyMember, Authorize: f.authorizeInspect,
			Receive: func(next feature.Handler) feature.Handler { return f.forwardGroup(f.inspectPushedOnLeader(next)) },
		},
		{
			Pattern: "POST " + wakePath, Handle: f.requireCache(f.wakeHolder), At: feature.OnReceiver,
			Audience: feature.Members, Forwarders: feature.AnyMember,
		},
		{
			Pattern: "POST " + prefetchPath, Handle: f.servePrefetch, At: feature.OnReceiver, MaxBody: maxPrefetchBody,
			Audience: feature.Members, Forwarders: feature.Voters, // the tasks can refer to secrets and files on the node
		},
		{
			Pattern: "POST " + resolvePath, Handle: f.requireCache(feature.JSON(f.serveResolve)), At: feature.OnReceiver,
			Audience: feature.Members, Forwarders: feature.Voters, MaxBody: maxPrefetchBody, Timeout: tagLookupTimeout,
		},
		{
			Pattern: "POST " + platformsPath, Handle: f.requireCache(feature.JSON(f.servePlatforms)), At: feature.OnReceiver,
			Audience: feature.Members, Forwarders: feature.Voters, MaxBody: maxPrefetchBody, Timeout: tagLookupTimeout,
		},
	}
}

// MirrorHandler returns the handler that serves pushed images and the registry settings to executors.
func (f *Feature) MirrorHandler() http.Handler {
	if f.cfg.Cache == nil {
		return http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { feature.TextErrors.Write(w, errNoCache) })
	}
	mux := http.NewServeMux()
	mux.Handle("/v2/", Mirror{Store: f.cfg.Cache, List: f.listRepository})
	mux.HandleFunc(registryconfig.Path, func(w http.ResponseWriter, r *http.Request) {
		if settings, err := f.cfg.Cache.RegistrySettings(r.Context()); err != nil {
			feature.TextErrors.Write(w, err)
		} else {
			_ = json.NewEncoder(w).Encode(settings) // fails only if the client has disconnected
		}
	})
	return mux
}

func (f *Feature) requireCache(h feature.Handler) feature.Handler {
	if f.cfg.Cache == nil {
		return func(http.ResponseWriter, *http.Request) error { return errNoCache }
	}
	return h
}

func (f *Feature) authorizePrune(_ *http.Request, principal string) error {
	return f.cfg.ACLs.Authorize(principal, acl.PruneImages)
}

// authorizeInspect accepts the principals that may run any image as a service.
func (f *Feature) authorizeInspect(_ *http.Request, principal string) error {
	return f.cfg.ACLs.AuthorizeChange(principal, "inspect images", "root")
}

// authorizeName checks that a principal may push or delete the image in the query parameter "name", if there is one.
// A pushed image takes precedence over the image registries. Therefore a deployer that is limited to the group /shop
// may use only names that begin with "shop/". That of the project /shop/prod may also use those directly below "shop/".
func (f *Feature) authorizeName(r *http.Request, principal string) error {
	g, _ := f.cfg.ACLs.Grant(principal)
	if name, err := format.PushedName(r.URL.Query().Get("name")); g.Role != acl.Deployer || err == nil && isRelease(name) {
		return f.cfg.ACLs.Authorize(principal, acl.ManageCluster)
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
	if !onHub || strings.HasPrefix(repository, "/library/") || !f.mayPush(r.Context(), g, repository) {
		return fmt.Errorf("user '%s' is limited to group %s, so the image name %.200q must begin with %q",
			principal, g.Group, text, g.Group[1:]+"/")
	}
	return nil
}

// mayPush reports whether a name such as /shop/web:1 belongs to a deployer's group, or to the team of its project.
func (f *Feature) mayPush(ctx context.Context, g acl.Grant, name string) bool {
	if g.Covers(name) {
		return true
	}
	belowParent := path.Dir(name) == path.Dir(g.Group) && path.Dir(name) != "/" // saves a request for other names
	return belowParent && f.cfg.Directory(ctx).Rules(g.Group, "").IsTeamName(name)
}
