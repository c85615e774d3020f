package node

import (
	"log/slog"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"muster/consensus"
	"muster/node/agent"
	"muster/node/agent/oversubscribe"
	"muster/node/api"
	"muster/node/api/access"
	"muster/node/api/apitls"
	"muster/node/api/files"
	"muster/node/api/logapi"
	"muster/node/config"
	"muster/node/feature"
	"muster/node/fleet/inventory"
	"muster/node/fleet/nodehistory"
	"muster/node/fleet/nodesettings"
	"muster/node/fleet/outage"
	"muster/node/fleet/rollout"
	"muster/node/fleet/upgrade"
	"muster/node/frameworks/builtin"
	"muster/node/frameworks/jobs/results"
	"muster/node/frameworks/variables"
	"muster/node/gateway"
	"muster/node/images"
	"muster/node/limits"
	"muster/node/link"
	"muster/node/master"
	"muster/node/master/agentguard"
	"muster/node/master/zookeeper"
	"muster/node/membership"
	"muster/node/membership/offsite"
	"muster/node/membership/secure"
	"muster/node/monitoring"
	"muster/node/monitoring/events"
	"muster/node/monitoring/failures"
	"muster/node/monitoring/problemapi"
	"muster/node/monitoring/servicemetrics"
	"muster/node/monitoring/silence"
	"muster/node/monitoring/usage"
	"muster/node/monitoring/usage/recorder"
	"muster/node/monitoring/webhook"
	"muster/node/network"
	"muster/node/network/dns/clusterdns"
	"muster/node/network/ingress/certapi"
	"muster/node/network/ingress/loginapi"
	"muster/node/peers"
	"muster/node/rewind"
	"muster/node/secrets"
	"muster/node/users/audit"
	"muster/node/users/auth"
	"muster/node/users/sso"
	"muster/node/users/userapi"
	"muster/node/volumes/csi/csinode"
	"muster/node/volumes/volumeapi"
	"muster/node/volumes/volumenode"
	"muster/offers"
	"muster/offers/acl"
	"muster/offers/mesos"
	"muster/offers/protocol"
	"muster/p2p"
	"muster/telemetry"
	"muster/telemetry/metrics"
)

// Node is one member of a cluster.
type Node struct {
	cfg     config.Config
	policy  offers.Config
	log     *slog.Logger
	started time.Time
	metrics *metrics.Set

	mesh              *p2p.Mesh
	gauges            *monitoring.DaemonMetrics
	inventory         *inventory.Feature
	reports           *monitoring.Feature
	problems          *problemapi.Monitor
	failures          *failures.Feature
	webhooks          *webhook.Feature
	silences          *silence.Feature
	outages           *outage.Feature
	verbosity         *api.Verbosity // controls the level of log
	quorum            *consensus.Quorum
	peers             *peers.Peers
	admin             *membership.Leader
	terms             *feature.Terms
	limits            limits.Checker
	forwarder         *peers.Forwarder
	features          []feature.Feature
	snapshots         *membership.SnapshotSchedule // nil if periodic snapshots are disabled
	offsite           *offsite.Feature
	security          *secure.Feature
	departure         *membership.Departure
	master            *master.Master
	monitor           *telemetry.Monitor
	machine           Machine
	agent             *agent.Agent
	usageRecorder     *recorder.Recorder
	usage             *usage.Feature
	serviceMetrics    *servicemetrics.Feature
	oversubscriber    *oversubscribe.Oversubscriber
	settings          *nodesettings.Feature
	ownSettings       *nodesettings.Receiver
	rewinds           *rewind.Detector
	witness           *rewind.Witness
	agentGuard        *agentguard.Guard
	agents            *link.Uplink[*protocol.AgentToMaster, *protocol.MasterToAgent]
	heartbeats        *link.HeartbeatRepeater // the master's port for the agents of other nodes
	auth              *auth.Authenticator
	access            *access.Control
	audit             *audit.Feature
	events            *events.Feature
	history           *nodehistory.Feature
	users             *userapi.Feature
	sso               *sso.Feature
	tls               *apitls.Feature
	gateway           *gateway.Gateway
	gateways          *link.Uplink[*protocol.GatewayToMaster, *protocol.MasterToGateway]
	views             *link.Views
	announcer         *zookeeper.Announcer   // nil if ZooKeeper registration is disabled
	pendingMasterInfo chan *mesos.MasterInfo // the MasterInfo to register in ZooKeeper; capacity 1
	announcing        sync.WaitGroup
	names             *clusterdns.Feature
	network           *network.Feature
	images            *images.Feature
	upgrades          *upgrade.Feature
	rollouts          *rollout.Coordinator
	restartRoutes     []feature.Route
	installer         *upgrade.Installer
	services          *builtin.Schedulers
	results           *results.Service
	logAPI            *logapi.API
	files             *files.Files // set by Run
	volumes           *volumenode.Server
	volumeAPI         volumeapi.API
	secrets           *secrets.Feature
	csi               *csinode.Feature
	acls              *acl.Rules
	caller            api.Caller // nil if requests from tasks cannot be identified
	epoch             uint64     // the cluster's recovery epoch when the node was created
	initialRole       string     // the role in the node's certificate at that time

	suspended      error         // why the node is suspended, or nil
	registers      bool          // whether the agent registers with the leader
	agentID        atomic.Value  // string: the ID that the agent last registered with
	reannounce     chan struct{} // wakes announceLoop when agentID or the cluster's names change; capacity 1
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
	policy, err := cfg.MasterConfig()
	if err != nil {
		return nil, err
	}
	n := &Node{
		cfg: cfg, policy: policy, log: log, verbosity: verbosity, started: time.Now(), metrics: metrics.New(), machine: m,
		reannounce: make(chan struct{}, 1), pendingMasterInfo: make(chan *mesos.MasterInfo, 1),
	}
	for _, assemble := range []func() error{
		n.assembleCluster, n.assembleMaster, n.assembleAdministration, n.assembleAgent, n.assembleApplications,
		n.assembleRollouts, n.assembleReports,
	} {
		if err := assemble(); err != nil {
			return nil, err
		}
	}
	n.logAPI = n.newLogAPI()
	n.history = n.newHistory()
	n.features = []feature.Feature{
		n.rewinds, // must be first
		commitLog{n.terms, n.mesh, n.peers, log},
		n.gauges,
		n.network,
		n.names,
		n.reports,
		n.inventory, n.history, n.newRemoval(n.history),
		n.usage, n.serviceMetrics,
		n.problems,
		n.webhooks, n.silences,
		n.outages,
		n.failures,
		n.secrets,
		n.offsite,
		n.agentGuard,
		feature.Routes(n.settings.Routes),
		feature.Routes(n.ownSettings.Routes),
		variables.New(n.terms, n.auth, n.variableQuota()),
		n.users,
		n.sso,
		loginapi.New(loginapi.Config{Terms: n.terms, Caller: n.users.Caller, Users: n.users.Store().List}),
		n.audit, n.events,
		n.images,
		n.rollouts,
		feature.Routes(func() []feature.Route { return n.restartRoutes }),
		feature.Routes(n.localRestartRoutes),
		feature.Routes(n.upgrades.Routes),
		feature.Routes(n.installer.Routes),
		certapi.New(n.terms, n.mesh.Directory(), n.admin, n.secrets),
		n.admin,
		feature.Routes(n.departure.Routes),
		feature.Routes(n.promotionRoutes),
		feature.Routes(n.security.Routes),
		n.tls,
		n.csi,
		feature.Routes(n.agentProxyRoutes),
		feature.Routes(n.logAPI.Routes),
		n.services, feature.Routes(n.results.Routes),
		feature.Routes(builtin.UsageReporter{Agent: n.agent, Monitor: n.monitor, Oversubscriber: n.oversubscriber}.Routes),
	}
	for _, f := range n.features {
		n.metrics.Gauges(f.Gauges)
	}
	return n, nil
}
