package builtin

import (
	"context"
	"crypto/rand"
	"log/slog"
	"net/http"
	"slices"
	"sync"
	"sync/atomic"

	"muster/node/apitypes"
	"muster/node/config"
	"muster/node/feature"
	"muster/node/frameworks/groups"
	"muster/node/frameworks/jobs"
	"muster/node/frameworks/jobs/metronome"
	"muster/node/frameworks/kubernetes/clusters"
	"muster/node/frameworks/placement"
	"muster/node/frameworks/projects/projectapi"
	"muster/node/frameworks/runner"
	"muster/node/frameworks/services"
	"muster/node/frameworks/services/marathon"
	"muster/node/frameworks/services/mover"
	"muster/node/gateway"
	"muster/node/images"
	"muster/node/limits"
	"muster/node/link"
	"muster/node/netmap"
	"muster/node/netmap/exposed"
	"muster/node/peers"
	"muster/node/secrets"
	"muster/node/users"
	"muster/node/volumes/csi/csinode"
	"muster/node/volumes/volumenode"
	"muster/offers/acl"
	"muster/offers/allocator"
	"muster/offers/extension/tasklabel"
	"muster/offers/mesos"
	"muster/offers/registry"
	"muster/offers/tenant"
	"muster/p2p"
	"muster/telemetry/metrics"
	"muster/telemetry/workload"
)

// Config connects the schedulers to their node. All fields are required.
type Config struct {
	Settings config.Config
	Policy   placement.Policy // only the settings
	ACLs     *acl.Rules
	Secured  func() bool
	Limits   limits.Checker

	Shares func() (allocator.Competitors, bool) // false if the master has not responded

	OnServiceChange func(services.Change) // receives the changes that users request; may be nil

	Mesh    *p2p.Mesh
	Peers   *peers.Peers
	Client  feature.Client
	Terms   *feature.Terms
	Quorum  Quorum
	Views   *link.Views
	Gateway *gateway.Gateway

	Network   Network
	Secrets   *secrets.Feature
	Images    Images
	CSI       *csinode.Feature
	Addresses func(service string) marathon.Addresses
	Volumes   *volumenode.Server

	UsageHistory func(ctx context.Context, id string) (workload.History, error)

	// These supply the methods of the same names in placement.Cluster.
	MapIsPaused  func() bool
	AwaitedNodes func() []string
	CheckTask    func(*mesos.TaskInfo) error

	ReservedPorts []uint16 // never given to Kubernetes Services
	IngressLabel  string   // the trusted label of confined nodes that may receive traffic from outside

	// AuditFailure records that work has failed after its request was accepted.
	AuditFailure func(action, target string)
	// Record adds an event to the history of the cluster. It must not block.
	Record func(Report)
	// Issue records the issuer of a kubeconfig.
	Issue users.IssueFunc

	Metrics *metrics.Set
	Log     *slog.Logger
}

// Quorum is the part of consensus.Quorum that the schedulers use. They write only through a feature.Term.
type Quorum interface {
	UpgradeFinished() bool
	TransferLeadership(context.Context) error
}

// Network supplies this node's map of the cluster network.
type Network interface {
	Map() (m *netmap.Map, changed <-chan struct{})
}

// Images gives access to the pushed images, and to the image stores of the nodes.
type Images interface {
	Has(name string) bool
	LookupPushed(name string) *images.Image
	List(context.Context) ([]images.ImageStatus, error)
	LaterPushes() []string
	MayHaveExpired(name string) bool
	ResolveTag(ctx context.Context, t *mesos.TaskInfo, peers []string, preferCached bool) tasklabel.ImagePin
	ResolveCachedTag(ctx context.Context, t *mesos.TaskInfo, peers []string) tasklabel.ImagePin
	PushedPlatforms(pin tasklabel.ImagePin) (platforms []string, pushed bool)
	RegistryPlatforms(ctx context.Context, t *mesos.TaskInfo, peers []string) ([]string, error)
	PrefetchOn(ctx context.Context, agent string, tasks []*mesos.TaskInfo) error
}

// Schedulers holds the built-in schedulers, which run only on the leader. It implements feature.Feature.
type Schedulers struct {
	Services   *marathon.Runner
	Jobs       *metronome.Runner
	Marathon   *marathon.API
	Mover      *mover.Worker
	Kubernetes *clusters.Feature
	Groups     *groups.Feature
	Projects   *projectapi.Feature

	cfg           Config
	registrations registrations
	volumeChecks  feature.MemberLimit
	exposed       *feature.Table[exposed.Service]
	openingPorts  portReservation
	idleTimes     idleTimes
	holders       holderCache
	serviceUsage  serviceUsage
	platforms     platformCache
	unresponsive  atomic.Pointer[agentSet]
	groupVolumes  placement.GroupVolumes
	reboots       sync.Map // the time.Time of ExpectReboot, by peer ID
}

// New returns the Schedulers. It starts nothing.
func New(cfg Config) *Schedulers {
	b := &Schedulers{cfg: cfg}
	b.Groups = groups.New(groups.Config{
		Shares: cfg.Shares, Demand: b.demand, Hostname: b.hostname,
		Terms: cfg.Terms, Client: cfg.Client, ACLs: cfg.ACLs, Secured: cfg.Secured, Log: cfg.Log,
		HasLeader:  func() bool { return cfg.Peers.Leadership().Leader != "" },
		Schedulers: []string{services.Store, jobs.Store, tenant.Master}, RequireBridge: b.requireBridge,
	})
	b.Services = newRunner(b, services.Store, newServiceScheduler, b.publishServiceEvents)
	b.Jobs = newRunner(b, jobs.Store, jobs.New, b.jobEventReporter())
	b.groupVolumes.OnUsers, b.groupVolumes.OnHomes = b.Services.Wake, b.Jobs.Wake
	b.groupVolumes.Mutex = &sync.Mutex{}
	b.Mover = b.newMover()
	b.Marathon = b.newMarathonAPI()
	b.exposed = feature.NewTable[exposed.Service](cfg.Terms, exposed.Store)
	b.Kubernetes = b.newKubernetes()
	b.Projects = projectapi.New(projectapi.Config{
		Services: b.Services, Jobs: b.Jobs, Marathon: b.Marathon, Lookup: cfg.Secrets.Lookup, ACLs: cfg.ACLs, Log: cfg.Log,
		Routes:      func() []feature.Route { return slices.Concat(b.Marathon.Routes(), b.jobRoutes(), cfg.Secrets.Routes()) },
		CheckLimits: b.checkProjectLimits,
	})
	return b
}

func newRunner[C runner.Core[E], E any](
	b *Schedulers, store string,
	restore func([32]byte, map[string][]byte, placement.Policy) (C, error), publish func([]E),
) *runner.Runner[C, E] {
	return runner.New(runner.Config[C, E]{
		Store: store, Subscribe: b.subscribe, Log: b.cfg.Log, Publish: publish,
		New: func(entries map[string][]byte) (C, error) {
			var seed [32]byte
			_, _ = rand.Read(seed[:]) // never fails
			return restore(seed, entries, b.policy())
		},
	})
}

func (b *Schedulers) subscribe(ctx context.Context, info *mesos.FrameworkInfo) (runner.Session, error) {
	return b.cfg.Gateway.SubscribeLocal(ctx, info)
}

// Lead runs the schedulers until the term ends.
func (b *Schedulers) Lead(term *feature.Term) {
	var recovering bool
	term.Read(func(s *registry.State) { recovering = services.Recovering(s) })
	b.registrations.reset(recovering)
	term.OnCommit(b.registrations.observeCommit)
	b.Groups.Lead(term)
	b.groupVolumes.Reset()
	b.loadKubernetesRecords(term)
	b.platforms.reset()
	b.Mover.Lead(term)
	b.Services.Lead(term)
	b.Jobs.Lead(term)
	b.Kubernetes.Lead(term)
	b.Projects.Lead(term)
	watchTenants(term, b.applyTenants, b.cfg.Log)
}

// Routes declares the APIs of all schedulers.
func (b *Schedulers) Routes() []feature.Route {
	own := []feature.Route{
		{Pattern: "GET " + HealthPath, Audience: feature.ClusterReaders, Handle: feature.JSON(b.serveHealth)},
		{
			Pattern: "GET " + apitypes.PoolsPath, Audience: feature.ClusterReaders,
			Handle: feature.JSON(func(r *http.Request) (any, error) { return b.listPools(r.Context()) }),
		},
		{
			Pattern: "GET " + services.RecoveryPath, Audience: feature.ClusterReaders, Errors: feature.JSONErrors,
			Handle: feature.JSON(b.serveDifferences),
		},
		{Pattern: "POST " + services.RecoveryPath + "/{id}/confirm", Handle: b.serveResolution(true)},
		{Pattern: "POST " + services.RecoveryPath + "/{id}/discard", Handle: b.serveResolution(false)},
	}
	for i := range own {
		own[i].Protocol, own[i].Forwarders = feature.Services, feature.AnyMember
	}
	own = append(own, feature.Route{
		Pattern: "GET " + volumeAccessPath, Handle: feature.JSON(b.serveVolumeAccess),
		Audience: feature.Members, Forwarders: feature.AnyMember, AllowConfined: true,
	})
	return slices.Concat(own, b.Marathon.Routes(), b.jobRoutes(), b.Projects.Routes(), b.Kubernetes.Routes(), b.Groups.Routes())
}

func (b *Schedulers) jobRoutes() []feature.Route {
	return metronome.Routes(b.Jobs, metronome.Config{
		Leader: b.cfg.Settings.MasterAddress(), ACLs: b.cfg.ACLs, Services: b.serviceWorkloads, HasTenants: b.hasTenants,
		Holders:     b.holdersFor,
		CheckLimits: b.checkJobLimits,
	})
}
