package node

import (
	"context"
	"fmt"
	"log/slog"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"muster/consensus"
	"muster/node/admin"
	"muster/node/agent"
	"muster/node/agent/oversubscribe"
	"muster/node/agent/precheck"
	"muster/node/api"
	"muster/node/api/apitls"
	"muster/node/api/reports"
	"muster/node/audit"
	"muster/node/auth"
	"muster/node/config"
	"muster/node/dns/clusterdns"
	"muster/node/frameworks/builtin"
	"muster/node/frameworks/placement"
	"muster/node/gateway"
	"muster/node/gauges"
	"muster/node/ingress/certapi"
	"muster/node/leader"
	"muster/node/link"
	"muster/node/master"
	"muster/node/network"
	"muster/node/peers"
	"muster/node/pushed"
	"muster/node/recording"
	"muster/node/secrets"
	"muster/node/storage/csinode"
	"muster/node/users/userapi"
	"muster/node/variables"
	"muster/node/volumes/volumeapi"
	"muster/node/volumes/volumenode"
	"muster/node/zookeeper"
	"muster/offers/acl"
	"muster/offers/mesos"
	"muster/offers/protocol"
	"muster/offers/registry"
	"muster/p2p"
	"muster/p2p/identity"
	"muster/telemetry"
	"muster/telemetry/metrics"
)

// Node is one member of a cluster.
type Node struct {
	cfg     config.Config
	log     *slog.Logger
	started time.Time
	metrics *metrics.Set

	mesh              *p2p.Mesh
	gauges            *gauges.Daemon
	verbosity         *api.Verbosity // controls the level of log
	quorum            *consensus.Quorum
	peers             *peers.Peers
	leader            *admin.Leader
	terms             *leader.Terms
	forwarder         *peers.Forwarder
	features          []leader.Feature
	snapshots         *admin.SnapshotSchedule // nil if periodic snapshots are disabled
	departure         *admin.Departure
	master            *master.Master
	monitor           *telemetry.Monitor
	machine           Machine
	agent             *agent.Agent
	oversubscriber    *oversubscribe.Oversubscriber
	agents            *link.Uplink[*protocol.AgentToMaster, *protocol.MasterToAgent]
	heartbeats        *link.HeartbeatRepeater // the master's port for the agents of other nodes
	auth              *auth.Callers
	audit             *audit.Feature
	users             *userapi.Feature
	tls               *apitls.Feature
	gateway           *gateway.Gateway
	gateways          *link.Uplink[*protocol.GatewayToMaster, *protocol.MasterToGateway]
	views             *link.Views
	announcer         *zookeeper.Announcer   // nil if ZooKeeper registration is disabled
	pendingMasterInfo chan *mesos.MasterInfo // the MasterInfo to register in ZooKeeper; capacity 1
	announcing        sync.WaitGroup
	names             *clusterdns.Feature
	network           *network.Feature
	images            *pushed.Feature
	services          *builtin.Schedulers
	volumes           *volumenode.Server
	volumeAPI         volumeapi.API
	secrets           *secrets.Feature
	csi               *csinode.Feature
	acls              *acl.Rules
	caller            api.Caller // nil if requests from tasks cannot be identified
	epoch             uint64     // the cluster's recovery epoch when the node was created

	registers      bool          // whether the agent registers with the leader
	agentID        atomic.Value  // string: the ID that the agent last registered with
	agentIDChanged chan struct{} // signaled when agentID changes; capacity 1
	remoteAgentAPI http.Handler  // the agent API for requests forwarded by other nodes

	labels      map[string]string // the labels last published; owned by announceLoop after Run starts
	reaches     int               // last count of responding members; owned by announceLoop
	releaseView func()            // releases the leader's view; nil if not held; owned by announceLoop
}

// Names of the mesh protocols. See also link.ViewProtocol.
const (
	raftProtocol    = "raft/1"
	agentProtocol   = "agent/1"
	gatewayProtocol = "gateway/1"
)

// New assembles the node whose state is in cfg.Dir. The caller must have applied Defaults to cfg. Nothing is started
// until Run is called.
func New(cfg config.Config, m Machine, log *slog.Logger) (*Node, error) {
	verbosity := &api.Verbosity{}
	log = verbosity.Log(log)
	n := &Node{cfg: cfg, log: log, verbosity: verbosity, started: time.Now(), metrics: metrics.New(), machine: m, agentIDChanged: make(chan struct{}, 1), pendingMasterInfo: make(chan *mesos.MasterInfo, 1)}
	var err error
	// Create the mesh first, because every other component communicates through it.
	if n.mesh, err = p2p.New(n.meshConfig()); err != nil {
		return nil, err
	}
	if n.epoch, err = identity.Epoch(cfg.IdentityDir()); err != nil {
		return nil, err
	}
	// The quorum replicates over the mesh; its leader runs the master.
	if n.quorum, err = n.newQuorum(); err != nil {
		return nil, err
	}
	n.peers = peers.New(cfg.Name, n.mesh, n.quorum, log)
	policy, err := cfg.MasterConfig()
	if err != nil {
		return nil, err
	}
	if n.auth, err = userapi.NewCallers(cfg, n.mayVote, log); err != nil {
		return nil, err
	}
	policy.Cluster, n.acls = n.mesh.ClusterName(), policy.ACLs.WithUsers(n.auth.Users)
	taskPolicy := placement.Policy{
		Roles: policy.Roles, NoRoot: policy.NoRootSubmissions, NamedUsers: policy.ACLs.Restricts(acl.RunTasks),
		DefaultNetwork: cfg.DefaultNetworkName, HomeRegion: policy.HomeRegion, CheckTask: precheck.Task,
	}
	n.terms = newTerms(n.quorum, n.metrics)
	n.forwarder = n.peers.NewForwarder(peers.ForwarderConfig{
		Routes: n.routes, Leading: n.leading, Auth: n.auth, ACLs: n.acls,
		RefreshUsers: func(ctx context.Context) error { return n.users.Refresh(ctx) },
	})
	if cfg.Announce != "" {
		place, err := zookeeper.Parse(cfg.Announce)
		if err != nil {
			return nil, fmt.Errorf("%w: announce: %w", config.ErrConfig, err)
		}
		n.announcer = zookeeper.New(place, log)
	}
	run, late := n.metrics.Timer("allocator/mesos/allocation_run"), n.metrics.Timer("allocator/mesos/allocation_run_latency")
	n.master = master.New(master.Config{Allocated: func(waited, took time.Duration) { late.Observe(waited); run.Observe(took) }, Core: policy, Info: n.leaderInfo, LastSeen: n.lastSeenOfDeadMembers, Ended: func() []*mesos.Task { return n.views.Ended() }, Record: recording.Config{
		Dir: cfg.Record, Effects: cfg.RecordEffects, Limit: int64(cfg.RecordLimit) << 20, Version: cfg.Version,
	}, Registering: func(peer string, m *protocol.Register) { n.services.RecordRegistration(peer, m) }}, currentTerm{n.terms}, log)
	n.audit = audit.New(cfg.AuditQueueFile(), n.terms, n.forwarder, log)
	if n.secrets, err = secrets.New(secrets.Config{
		IdentityDir: cfg.IdentityDir(), Terms: n.terms, Client: n.forwarder, Mesh: n.mesh, Quorum: n.quorum, ACLs: n.acls,
		Cache: m.Secrets, Consumers: func() secrets.Consumers { return n.services }, Log: log,
	}); err != nil {
		return nil, err
	}
	// The agent and the gateway each have their own link to the current leader.
	self := string(n.mesh.ID())
	locator := leaderLocator{n.mesh.Directory()}
	agents := n.secrets.WithGrants(n.master.Agents())
	n.agents = link.NewUplink(self, agentProtocol, locator, n.dialLink, agents, log)
	n.heartbeats = &link.HeartbeatRepeater{Port: agents}
	n.gateways = link.NewUplink(self, gatewayProtocol, locator, n.dialLink, n.master.Gateways(), log)
	n.views = link.NewViews(self, locator, n.dialLink, n.master.Leading, log)
	n.gateway = gateway.New(n.gateways, n.views.Observe, log)
	n.users = userapi.New(userapi.Config{
		Terms: n.terms, Client: n.forwarder, Mesh: n.mesh, Callers: n.auth, ACLs: n.acls, Views: n.views,
		Master: n.master, Log: log,
	})
	n.leader = admin.New(admin.Config{
		Terms: n.terms, Client: n.forwarder, Mesh: n.mesh, Quorum: n.quorum, Peers: n.peers, Master: n.master,
		Users: n.users, Log: log,
	})
	if n.tls, err = apitls.New(&n.cfg, n.mesh, n.leader, log); err != nil {
		return nil, err
	}
	if n.snapshots, err = n.leader.NewSnapshotSchedule(cfg, n.metrics); err != nil {
		return nil, err
	}
	n.monitor = telemetry.NewMonitor(telemetry.Config{}, m.Source, log)
	toLeader := &link.HeartbeatFilter{Next: n.agents.Send, Vouch: n.mesh.Vouch}
	if n.agent, err = agent.New(n.agentConfig(), m.Driver, n.monitor, toLeader, log); err != nil {
		return nil, err
	}
	n.departure = admin.NewDeparture(admin.DepartureConfig{
		Client: n.forwarder, Mesh: n.mesh, Peers: n.peers, Agent: n.agent, Record: n.record, Log: log,
	})
	// The oversubscriber offers resources that are allocated but unused as revocable resources.
	if n.oversubscriber, err = n.newOversubscriber(); err != nil {
		return nil, err
	}
	// If the node's role no longer allows tasks but some are still running, the agent must register anyway. Otherwise
	// they could not be killed.
	n.registers = registry.RunsTasks(n.role()) || n.agent.Inherits()
	n.agentID.Store("")
	if n.registers {
		n.agentID.Store(n.agent.State().Agent.GetId().GetValue())
	}
	if n.network, err = network.New(network.Config{
		Node: cfg, Machine: m.Network, Mesh: n.mesh, Peers: n.peers, Terms: n.terms, Views: n.views, Locator: locator,
		Agent: n.agent, SyncCertificates: certapi.Sync(n.forwarder), Log: log,
	}); err != nil {
		return nil, err
	}
	if n.images, err = pushed.New(pushed.Config{
		Node: cfg.Name, DownloadRate: cfg.Images.DownloadRate, Cache: m.Images, ShareFetches: m.ShareFetches,
		Terms: n.terms, Client: n.forwarder, Mesh: n.mesh, Network: n.network.Local, Credentials: n.secrets,
		ACLs: n.acls, Log: log,
	}); err != nil {
		return nil, err
	}
	n.volumes = volumenode.New(volumenode.Config{
		Settings: cfg, Mesh: n.mesh, Terms: n.terms, Agent: n.agent, Pacer: n.images,
		Control: m.Control, OpenHostDirectory: m.OpenHostDirectory, Log: log,
	})
	n.volumeAPI = volumeapi.API{
		Node: cfg.Name, Agent: n.agent, ACLs: n.acls, InstanceOf: placement.InstanceOf, ServiceOf: placement.ServiceOf,
	}
	n.csi = csinode.New(csinode.Config{
		Mesh: n.mesh, Peers: n.peers, Client: n.forwarder, Secrets: n.secrets.Store, Step: m.CSI, Log: log,
		AgentID: func() string { return n.agentID.Load().(string) },
	})
	if n.services, err = builtin.New(builtin.Config{
		Settings: cfg, Policy: taskPolicy, ACLs: n.acls, Mesh: n.mesh, Peers: n.peers, Client: n.forwarder,
		Terms: n.terms, Quorum: n.quorum, Views: n.views, Network: n.network.Local, Secrets: n.secrets,
		Addresses: n.network.ServiceAddresses, Images: n.images, CSI: n.csi, Volumes: n.volumes, Metrics: n.metrics, Log: log,
	}); err != nil {
		return nil, err
	}
	n.gauges = &gauges.Daemon{
		Settings: cfg, Started: n.started, Metrics: n.metrics, Mesh: n.mesh, Quorum: n.quorum, Peers: n.peers,
		Master: n.master, Views: n.views, Agent: n.agent, Oversubscriber: n.oversubscriber, Fetched: m.Fetched, Log: log,
	}
	n.names = clusterdns.New(clusterdns.Config{
		Version: cfg.Version, Off: cfg.DNS == "off", Server: m.Network.Names, Mesh: n.mesh, Peers: n.peers,
		Client: n.forwarder, Terms: n.terms, Views: n.views, Map: n.network.Map, Log: log,
		AgentID: func() string { return n.agentID.Load().(string) },
	})
	nodeReports := &reports.Feature{
		Name: cfg.Name, Mesh: n.mesh, Peers: n.peers, Views: n.views, Map: n.network.Map, Agent: n.agent,
		Monitor: n.monitor, Oversubscriber: n.oversubscriber, Announcer: n.announcer,
		ACLs: n.acls, HasACLFile: cfg.ACLs != "",
	}
	problems, err := newProblemMonitor(n, nodeReports.Members)
	if err != nil {
		return nil, err
	}
	n.features = []leader.Feature{
		commitLog{n.terms, n.mesh, n.peers, log},
		n.gauges,
		n.network,
		n.names,
		nodeReports,
		problems,
		n.secrets,
		variables.New(n.terms, n.auth),
		n.users,
		n.audit,
		n.images,
		certapi.New(n.terms, n.mesh.Directory(), n.leader),
		n.leader,
		leader.Routes(n.departure.Routes),
		n.tls,
		n.csi,
		leader.Routes(n.agentProxyRoutes),
		n.services,
		leader.Routes(builtin.UsageReporter{Agent: n.agent, Monitor: n.monitor, Oversubscriber: n.oversubscriber}.Routes),
	}
	for _, f := range n.features {
		n.metrics.Gauges(f.Gauges)
	}
	n.timePulls()
	return n, nil
}

// Token returns the current join token, with this node's addresses.
func (n *Node) Token() identity.Token { return n.mesh.Token() }
