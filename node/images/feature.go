package images

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"log/slog"
	"sync"

	"muster/isolate"
	"muster/isolate/egress"
	"muster/isolate/fetch"
	"muster/isolate/image"
	"muster/isolate/image/blob"
	"muster/isolate/image/registryconfig"
	"muster/isolate/writable"
	"muster/node/config"
	"muster/node/feature"
	"muster/node/images/transfer"
	"muster/node/limits"
	"muster/node/netmap"
	"muster/node/peers"
	"muster/offers/acl"
	"muster/offers/mesos"
	"muster/offers/tenant"
	"muster/p2p"
	"muster/p2p/host"
)

// Label marks a node that exchanges image layers with other nodes and can hold pushed images.
const Label = "images"

// Cache is a node's image store. image.Store implements it.
type Cache interface {
	Store
	List() []image.Summary
	Pull(ctx context.Context, r image.Request) (id string, err error)
	Prefetch(ctx context.Context, spec *isolate.Spec) error
	ResolveTag(ctx context.Context, spec *isolate.Spec) (image.TagDigests, error)
	Platforms(ctx context.Context, spec *isolate.Spec) ([]string, error)
	Remove(ctx context.Context, name string) (found bool, err error)
	Prune(ctx context.Context, excluded []string) error
	RegistrySettings(context.Context) (registryconfig.Settings, error)
	SetCluster(image.Cluster)
	WritableLayers() *writable.Layers
	Lookup(image.Query) *image.Source
	EnsureFreeSpace(ctx context.Context, size int64) error
}

// NetworkMap supplies this node's network map, which may be nil.
type NetworkMap interface {
	Map() (m *netmap.Map, changed <-chan struct{})
}

// Credentials resolves the tasks' references to image registry credentials. secrets.Store implements it.
type Credentials interface {
	WithPullCredentials([]*mesos.TaskInfo) ([]*mesos.TaskInfo, error)
}

// Config holds the dependencies of a Feature.
type Config struct {
	Node         string // this node's name
	DownloadRate string // the setting image_download_rate
	Cache        Cache  // nil if this node has no image store
	// ShareFetches is the fetcher's Share method, or nil if there is no fetcher.
	ShareFetches func(fetch.Fill) (*blob.Store, error)

	Terms       *feature.Terms
	Client      feature.Client
	Mesh        *p2p.Mesh
	Peers       *peers.Peers
	Secured     func() bool
	Placements  Placements
	Network     NetworkMap
	FetchMap    func(context.Context, ...netmap.Key) error // adds entries to a partial network map
	Credentials Credentials
	Tenants     func() Tenants // the schedulers are created later
	Limits      limits.Checker
	ACLs        *acl.Rules
	Log         *slog.Logger

	// RecordPull reports to the services that a user has pulled a tag on a peer. It is called only on the leader.
	RecordPull func(ctx context.Context, name, peer string) error
	// PinnedDigests returns the digests of a pushed name that services use. It is called only on the leader.
	PinnedDigests func(ctx context.Context, name string) ([]string, error)
	// HasKubernetes reports whether a Kubernetes cluster exists. UsedImages covers only its running pods.
	HasKubernetes func() bool
	// UsedImages returns the images that must not expire. It is called only on the leader.
	UsedImages func(context.Context) ([]string, error)
	// ObsoleteLayers selects the writable layers that no service needs. It is called only on the leader.
	ObsoleteLayers func(ctx context.Context, ids []string) ([]string, error)
	// Egress returns the limits of the connections that are made for a service.
	Egress func(service string) *egress.Policy
	// MayInspect is like Tenants.MayUseImage, but works on every node.
	MayInspect func(group, name string) bool
	// Directory returns the tenants on any node. It may send a request to the leader.
	Directory func(context.Context) tenant.Directory
	// HasTenants is closed once a deployer is limited to a group.
	HasTenants <-chan struct{}

	// PodImages returns the current images of the Kubernetes pods on an agent. It may be nil.
	PodImages func(ctx context.Context, agent string) []string
}

// Feature is the feature.Feature for images: the pushed ones, this node's cache, and transfers between nodes.
type Feature struct {
	Catalog *Catalog

	cfg       Config
	leases    leases
	permits   permits
	uploads   groupUploads
	pushes    pushPins
	transfers *transfer.Transfers // nil if this node has no image store
	holder    *Holder             // nil if this node has no image store

	verifyCopy func(ctx context.Context, peer string, r blob.Ref) error // nil if this node has no image store
}

// New returns a Feature, and connects the image store to the cluster.
func New(cfg Config) (*Feature, error) {
	holders := meshHolders{cfg.Mesh.Directory(), cfg.Client, cfg.Terms}
	f := &Feature{cfg: cfg, Catalog: NewCatalog(cfg.Terms, holders, cfg.Log)}
	f.Catalog.limits = cfg.Limits
	if cfg.Cache == nil {
		return f, nil
	}
	rate, err := mesos.ParseBytes(cmp.Or(cfg.DownloadRate, "0B"))
	if err != nil {
		return nil, fmt.Errorf("%w: image_download_rate: %w", config.ErrConfig, err)
	}
	var files *blob.Store
	if cfg.ShareFetches != nil {
		files, err = cfg.ShareFetches(func(ctx context.Context, d *blob.Download, upstream blob.Upstream) error {
			return f.transfers.Fill(ctx, d, nil, upstream)
		})
		if err != nil {
			return nil, err
		}
	}
	f.transfers = transfer.New(transfer.Config{
		Self: string(cfg.Mesh.ID()), Network: transferNetwork{cfg.Mesh, cfg.Network, cfg.FetchMap}, Files: files,
		Blobs: cfg.Cache.Blobs(), Lookup: cfg.Cache.Lookup, Rate: int64(rate), Log: cfg.Log,
		Secured: cfg.Secured, Authorize: f.authorizeTransfer,
	})
	f.verifyCopy = f.transfers.VerifyCopy
	f.holder = NewHolder(cfg.Cache, f.sendReport, cfg.Log)
	cfg.Cache.SetCluster(imageCluster{f.transfers, f})
	cfg.Mesh.Handle(transfer.Protocol, f.serveTransfer)
	return f, nil
}

// Run stores the images that the leader assigns to this node and deletes obsolete writable layers, until ctx is canceled.
func (f *Feature) Run(ctx context.Context) error {
	if f.holder != nil {
		var wg sync.WaitGroup
		wg.Go(func() { f.collectLayers(ctx, f.cfg.Cache.WritableLayers()) })
		f.holder.Run(ctx)
		wg.Wait()
	}
	return nil
}

// Lead implements feature.Feature.
func (f *Feature) Lead(t *feature.Term) { t.Go(f.Catalog.Lead) }

// Gauges reports this node's transfers.
func (f *Feature) Gauges(emit func(string, float64)) {
	if f.transfers == nil {
		return
	}
	s := f.transfers.Stats()
	emit("images/bytes_from_site", float64(s.FromSite))
	emit("images/bytes_from_outside", float64(s.FromOutside))
	emit("images/bytes_served", float64(s.Served))
	emit("images/corrupt_transfers", float64(s.Corrupt))
}

// Has is Catalog.Has.
func (f *Feature) Has(name string) bool { return f.Catalog.Has(name) }

// Pace makes another bulk transfer share the uplink with images. See transfer.Transfers.Pace.
func (f *Feature) Pace(ctx context.Context, peer string, c io.ReadWriter) (paced io.ReadWriter, done func()) {
	if f.transfers == nil {
		return c, func() {}
	}
	return f.transfers.Pace(ctx, peer, c)
}

func (f *Feature) serveTransfer(ctx context.Context, s host.Stream) {
	err := f.transfers.Serve(ctx, s, string(s.RemotePeer()))
	f.cfg.Log.Debug("link served", "protocol", transfer.Protocol, "peer", s.RemotePeer(), "err", err)
}
