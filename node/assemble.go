package node

import (
	"context"
	"errors"
	"fmt"
	"time"

	"muster/node/agent/precheck"
	"muster/node/api/access"
	"muster/node/api/apitls"
	"muster/node/api/browse"
	"muster/node/apitypes"
	"muster/node/config"
	"muster/node/fleet/nodesettings"
	"muster/node/fleet/outage"
	"muster/node/frameworks/builtin"
	"muster/node/frameworks/definition"
	"muster/node/frameworks/jobs/results"
	"muster/node/frameworks/placement"
	"muster/node/frameworks/services"
	"muster/node/gateway"
	"muster/node/images"
	"muster/node/limits"
	"muster/node/link"
	"muster/node/master"
	"muster/node/master/agentguard"
	"muster/node/master/recording"
	"muster/node/master/zookeeper"
	"muster/node/membership"
	"muster/node/membership/offsite"
	"muster/node/membership/secure"
	"muster/node/monitoring"
	"muster/node/monitoring/problemsource"
	"muster/node/monitoring/silence"
	"muster/node/monitoring/usage"
	"muster/node/monitoring/usage/recorder"
	"muster/node/monitoring/webhook"
	"muster/node/network"
	"muster/node/network/dns/clusterdns"
	"muster/node/network/ingress/certapi"
	"muster/node/network/ingress/loginapi"
	"muster/node/peers"
	"muster/node/problems"
	"muster/node/secrets"
	"muster/node/users/audit"
	"muster/node/users/sso"
	"muster/node/users/userapi"
	"muster/node/volumes/csi/csinode"
	"muster/node/volumes/volumeapi"
	"muster/node/volumes/volumenode"
	"muster/offers/acl"
	"muster/offers/mesos"
	"muster/offers/protocol"
	"muster/offers/registry"
	"muster/offers/tenant"
	"muster/p2p"
	"muster/p2p/identity"
	"muster/telemetry"
)

// assembleCluster creates the mesh, the quorum, and the means by which features use them.
func (n *Node) assembleCluster() (err error) {
	// Create the mesh first, because every other component communicates through it.
	if n.mesh, err = p2p.New(n.meshConfig()); err != nil {
		return err
	}
	n.initialRole = n.mesh.Certificate().Role
	if n.epoch, err = identity.Epoch(n.cfg.IdentityDir()); err != nil {
		return err
	}
	// The quorum replicates over the mesh; its leader runs the master.
	if n.quorum, err = n.newQuorum(); err != nil {
		return err
	}
	if n.auth, err = userapi.NewCallers(n.cfg, n.mayVote, n.log); err != nil {
		return err
	}
	if n.machine.LostSettings {
		n.auth.RequireExceptFor(apitypes.RepairPath)
	}
	n.peers = peers.New(n.cfg.Name, n.mesh, n.quorum, n.auth, n.log)
	n.policy.Cluster, n.acls = n.mesh.ClusterName(), n.policy.ACLs.WithUsers(n.auth.Users)
	n.terms = newTerms(n.quorum, n.metrics)
	n.limits = limits.Checker{Terms: n.terms, DiskSize: n.diskSize}
	n.access = &access.Control{
		Node: n.cfg.Name, Callers: n.auth, Rules: n.acls, Audit: func(r audit.Record) { n.audit.Add(r) },
		NameOf: func(peer string) string { return n.peers.NameOf(identity.PeerID(peer)) },
	}
	n.forwarder = n.peers.NewForwarder(peers.ForwarderConfig{
		Routes: n.routes, Leading: n.leading, Auth: n.auth, ACLs: n.acls, Access: n.access.WrapRoute,
		RefreshUsers: func(ctx context.Context) error { return n.users.Refresh(ctx) },
	})
	return nil
}

// assembleMaster creates the master and the links to it. Secrets are granted on the link to an agent.
func (n *Node) assembleMaster() (err error) {
	if n.cfg.Announce != "" {
		place, err := zookeeper.Parse(n.cfg.Announce)
		if err != nil {
			return fmt.Errorf("%w: announce: %w", config.ErrConfig, err)
		}
		n.announcer = zookeeper.New(place, n.log)
	}
	run := n.metrics.Timer("allocator/mesos/allocation_run")
	latency := n.metrics.Timer("allocator/mesos/allocation_run_latency")
	n.master = master.New(master.Config{
		Core: n.policy, Info: n.leaderInfo, LastSeen: n.lastSeenOfDeadMembers,
		OnAllocation:   func(waited, took time.Duration) { latency.Observe(waited); run.Observe(took) },
		CompletedTasks: func() []*mesos.Task { return n.views.CompletedTasks() },
		OnRegister:     func(peer string, r *protocol.Register) { n.services.RecordRegistration(peer, r) },
		Ledger:         func() *tenant.Ledger { return n.services.Groups.Ledger() },
		Record: recording.Config{
			Dir: n.cfg.Record, Effects: n.cfg.RecordEffects, Limit: int64(n.cfg.RecordLimit) << 20, Version: n.cfg.Version,
		},
	}, currentTerm{n.terms}, n.log)
	if n.secrets, err = secrets.New(secrets.Config{
		IdentityDir: n.cfg.IdentityDir(), Terms: n.terms, Client: n.forwarder, Mesh: n.mesh, Quorum: n.quorum, ACLs: n.acls,
		Cache: n.machine.Secrets, Consumers: func() secrets.Consumers { return n.services }, Log: n.log,
		SnapshotSecret: func() (string, error) { return n.offsite.SecretName() },
		Placement:      func(ctx context.Context, peer string) agentguard.Placement { return n.agentGuard.Placement(ctx, peer) },
	}); err != nil {
		return err
	}
	// The agent and the gateway each have their own link to the current leader.
	self := string(n.mesh.ID())
	locator := leaderLocator{n.mesh.Directory()}
	n.agentGuard = agentguard.New(agentguard.Config{
		Self: self, Master: n.secrets.WithGrants(n.master.AgentAcceptor()), Log: n.log,
		Alive:     func(peer string) bool { m, _ := n.mesh.Directory().Node(identity.PeerID(peer)); return m.Alive },
		Approvals: func(peer string) ([]agentguard.Approval, error) { return n.settings.Approvals(peer) },
	})
	n.rewinds = n.newRewindDetector()
	n.agents = link.NewUplink(self, agentProtocol, locator, n.dialLink, n.rewinds, n.log)
	n.heartbeats = &link.HeartbeatRepeater{Acceptor: n.rewinds}
	n.gateways = link.NewUplink(self, gatewayProtocol, locator, n.dialLink, n.master.GatewayAcceptor(), n.log)
	n.views = link.NewViews(self, locator, n.dialLink, n.master.Leading, n.log)
	uplink := gateway.CredentialFilter{Next: n.gateways, Confined: n.peers.SelfConfined}
	n.gateway = gateway.New(uplink, n.views.Observe, n.log)
	return nil
}

// assembleAdministration creates the features for users, members, certificates and snapshots.
func (n *Node) assembleAdministration() (err error) {
	n.audit = audit.New(n.cfg.AuditQueueFile(), n.terms, n.forwarder, n.log)
	n.events = n.newEvents()
	n.audit.NamesIn = n.events.NamesIn
	n.users = userapi.New(userapi.Config{
		Terms: n.terms, Client: n.forwarder, Mesh: n.mesh, Callers: n.auth, ACLs: n.acls, Views: n.views,
		Master: n.master, Log: n.log, RootTokenFile: userapi.RootTokenFile(n.cfg),
		InaccessibleVariableBytes: n.variableQuota().Owners.InaccessibleBytes,
	})
	n.sso = sso.New(sso.Config{
		Node: n.cfg.Name, Terms: n.terms, Users: n.users.Store(), SyncAfter: n.users.SyncAfter, Audit: n.audit.Add,
		Caller: n.users.Caller, Log: n.log,
	})
	n.admin = membership.New(membership.Config{
		Terms: n.terms, Client: n.forwarder, Mesh: n.mesh, Quorum: n.quorum, Peers: n.peers, Master: n.master,
		Users: n.users, Log: n.log, CheckDemotion: n.checkDemotion,
		ClusterNames:    func() ([]string, error) { return n.settings.ClusterNames() },
		RejectAnonymous: userapi.RejectAnonymous(n.auth, userapi.RootTokenFile(n.cfg)),
	})
	if n.tls, err = apitls.New(&n.cfg, n.mesh, n.admin, n.auth.Secured, n.log); err != nil {
		return err
	}
	n.offsite = offsite.New(offsite.Config{
		Terms: n.terms, Cluster: n.mesh.ClusterName(), ID: n.mesh.ClusterID(), Snapshot: n.admin.Snapshot,
		Secret: n.secrets.ValueForAdmin, Recovering: services.Recovering, Log: n.log,
	})
	if n.snapshots, err = n.admin.NewSnapshotSchedule(n.cfg, n.metrics); err != nil {
		return err
	}
	return nil
}

// assembleAgent creates the components that run and measure tasks.
func (n *Node) assembleAgent() (err error) {
	n.monitor = telemetry.NewMonitor(telemetry.Config{}, n.machine.Source, n.log)
	n.failures = n.newFailures()
	if err := n.openAgent(); err != nil {
		return err
	}
	n.ownSettings = &nodesettings.Receiver{
		Config: &n.cfg, Sources: n.machine.Settings, Trial: n.machine.Trial, Agent: n.agent.State,
		IsVoter: n.peers.IsVoter, ACLs: n.acls,
	}
	if n.machine.SettingsTrial != nil {
		n.ownSettings.Trial = n.machine.SettingsTrial
	}
	n.departure = membership.NewDeparture(membership.DepartureConfig{
		Client: n.forwarder, Mesh: n.mesh, Peers: n.peers, Agent: n.agent, Record: n.record, Log: n.log,
	})
	n.usageRecorder = recorder.New(n.monitor, n.log)
	// The oversubscriber offers resources that are allocated but unused as revocable resources.
	if n.oversubscriber, err = n.newOversubscriber(); err != nil {
		return err
	}
	// If the node's role no longer allows tasks but some are still running, the agent must register anyway. Otherwise
	// they could not be killed.
	n.registers = registry.RunsTasks(n.role()) || n.agent.HasRecoveredWork()
	n.agentID.Store("")
	if n.registers {
		n.agentID.Store(n.agent.State().Agent.GetId().GetValue())
	}
	return nil
}

// assembleApplications creates the built-in schedulers, and the network, images and volumes that their tasks use.
func (n *Node) assembleApplications() (err error) {
	if n.network, err = network.New(network.Config{
		Node: n.cfg, Machine: n.machine.Network, Mesh: n.mesh, Peers: n.peers, Terms: n.terms, Views: n.views,
		Locator: leaderLocator{n.mesh.Directory()}, Users: n.auth.Users, ACLs: n.acls,
		Agent: n.agent, SyncCertificates: certapi.Sync(n.forwarder), Log: n.log,
		FetchLoginKey:          loginapi.FetchKey(n.forwarder),
		TrafficLeader:          n.trafficLeader(),
		AwaitCertificateChange: certapi.AwaitChange(n.forwarder),
	}); err != nil {
		return err
	}
	if n.images, err = images.New(images.Config{
		PodImages: func(ctx context.Context, agent string) []string { return n.services.Kubernetes.ImagesOn(ctx, agent) },
		Tenants:   func() images.Tenants { return n.services },
		Node:      n.cfg.Name, DownloadRate: n.cfg.Images.DownloadRate, Cache: n.machine.Images, ShareFetches: n.machine.ShareFetches,
		Terms: n.terms, Client: n.forwarder, Mesh: n.mesh, Network: n.network.Local, Credentials: n.secrets,
		FetchMap:   n.network.Fetch,
		MayInspect: func(group, name string) bool { return n.network.Tenants().Rules(group, "").AllowsImage(name) },
		Directory: func(ctx context.Context) tenant.Directory {
			return n.services.Groups.FetchDirectory(ctx, n.network.Tenants())
		},
		RecordPull: func(ctx context.Context, name, peer string) error { return n.services.RecordPull(ctx, name, peer) },
		ObsoleteLayers: func(ctx context.Context, ids []string) ([]string, error) {
			return n.services.ObsoleteLayers(ctx, ids)
		},
		PinnedDigests: func(ctx context.Context, name string) ([]string, error) {
			return n.services.PinnedDigests(ctx, name)
		},
		Limits: n.limits, UsedImages: n.usedImages, HasKubernetes: n.hasKubernetes,
		Egress: n.network.Egress, HasTenants: n.auth.Users.WhenDeployerLimited(),
		Peers: n.peers, Secured: n.auth.Secured, Placements: n.agentGuard, ACLs: n.acls, Log: n.log,
	}); err != nil {
		return err
	}
	n.volumes = volumenode.New(volumenode.Config{
		Settings: n.cfg, Mesh: n.mesh, Terms: n.terms, Agent: n.agent, Pacer: n.images, Egress: n.network.Egress,
		Control: n.machine.Control, OpenHostDirectory: n.machine.OpenHostDirectory, Log: n.log,
	})
	n.volumeAPI = volumeapi.API{
		Node: n.cfg.Name, Agent: n.agent, ACLs: n.acls, InstanceOf: placement.InstanceOf, ServiceOf: placement.ServiceOf,
		AuthorizeGroup: func(ctx context.Context, c volumeapi.GroupChange) error {
			return n.services.AuthorizeVolumeChange(ctx, placement.VolumeChange(c))
		},
	}
	n.csi = csinode.New(csinode.Config{
		Mesh: n.mesh, Peers: n.peers, Client: n.forwarder, Secrets: n.secrets.Store, Step: n.machine.CSI, Log: n.log,
		Placements: n.agentGuard, AgentID: func() string { return n.agentID.Load().(string) },
	})
	taskPolicy := placement.Policy{
		Roles: n.policy.Roles, NoRoot: n.policy.NoRootSubmissions, NamedUsers: n.policy.ACLs.Restricts(acl.RunTasks),
		DefaultNetwork: n.cfg.DefaultNetworkName, HomeRegion: n.policy.HomeRegion,
	}
	n.usage = usage.New(usage.Config{
		Recorder: n.usageRecorder, Client: n.forwarder, ACLs: n.acls, View: n.views.Snapshot, Log: n.log,
		PlacedTasks: n.agentGuard.PlacedTasks,
		IsConfined:  n.peers.IsConfined, Members: func() []browse.Member { return n.reports.Members() },
		Definitions: func(ctx context.Context) (map[string]*definition.App, error) { return n.services.Definitions(ctx) },
	})
	n.services = builtin.New(builtin.Config{
		Gateway:      n.gateway,
		Shares:       n.master.Shares,
		AwaitedNodes: n.rewinds.AwaitedNodes,
		CheckTask:    precheck.Task,
		Record:       n.recordWorkloadEvent,

		Settings: n.cfg, Policy: taskPolicy, ACLs: n.acls, Mesh: n.mesh, Peers: n.peers, Client: n.forwarder,
		ReservedPorts: network.ReservedPorts(n.cfg), IngressLabel: certapi.TrustedLabel, Limits: n.limits,
		Terms: n.terms, Quorum: n.quorum, Views: n.views, Network: n.network.Local, Secrets: n.secrets,
		MapIsPaused: n.network.MapIsPaused, Issue: n.users.Issue, OnServiceChange: n.trackDeletions,
		Addresses: n.network.ServiceAddresses, Images: n.images, CSI: n.csi, AuditFailure: n.access.AuditFailure, Secured: n.auth.Secured,
		UsageHistory: n.usage.History, Volumes: n.volumes, Metrics: n.metrics, Log: n.log,
	})
	n.results = results.New(results.Config{
		Self: string(n.mesh.ID()), Client: n.forwarder, Jobs: n.services.Jobs, PeerOf: n.peerOfAgent, Dial: n.dialResults,
		Pace: n.images.Pace, Sandbox: n.agent.Sandbox,
		Entry: n.services.Groups.EntryGuard(n.agent.SandboxTasks, n.network.Tenants),
	})
	n.names = clusterdns.New(clusterdns.Config{
		Version: n.cfg.Version, Off: n.cfg.DNS == "off", Server: n.machine.Network.Names, Mesh: n.mesh, Peers: n.peers,
		Client: n.forwarder, Terms: n.terms, Views: n.views, Map: n.network.Map, Log: n.log,
		AgentID: func() string { return n.agentID.Load().(string) },
	})
	return nil
}

// assembleReports creates the features that describe all others.
func (n *Node) assembleReports() error {
	n.gauges = &monitoring.DaemonMetrics{
		Settings: n.cfg, Started: n.started, Metrics: n.metrics, Mesh: n.mesh, Quorum: n.quorum, Peers: n.peers,
		Master: n.master, Views: n.views, Agent: n.agent, Oversubscriber: n.oversubscriber, Fetched: n.machine.FetchStats, Log: n.log,
		Client: n.forwarder, ACLs: n.acls,
	}
	n.inventory = n.newInventory()
	n.reports = &monitoring.Feature{
		Name: n.cfg.Name, Mesh: n.mesh, Peers: n.peers, Views: n.views, Map: n.network.WholeMap, Agent: n.agent,
		Monitor: n.monitor, Oversubscriber: n.oversubscriber, Announcer: n.announcer,
		ACLs: n.acls, HasACLFile: n.cfg.ACLs != "", Facts: n.inventory.Facts,
	}
	n.security = &secure.Feature{
		KeyNeedsExport: n.secrets.KeyNeedsExport,
		Terms:          n.terms, Directory: n.mesh.Directory(), Users: n.users, View: n.views.Snapshot,
		Violations: n.services.PolicyViolations, Agents: n.agentGuard,
	}
	n.webhooks = webhook.New(webhook.Config{
		Cluster: n.mesh.ClusterName(), Terms: n.terms, Log: n.log, Node: n.cfg.Name, Caller: n.users.Caller,
		LostLeader: n.peers.LostLeader, HasLeader: func() bool { return n.peers.Leadership().Leader != "" },
		Problems: func(ctx context.Context) (_, _ []problems.Problem, _ error) { return n.problems.Current(ctx) },
	})
	n.users.Store().AddCredentialSource(n.webhooks.Credentials)
	n.silences = silence.New(silence.Config{Terms: n.terms, ACLs: n.acls, Members: n.rollouts.Members, Log: n.log})
	n.users.Store().AddCredentialSource(n.silences.Credentials)
	n.outages = outage.New(n.terms, n.master)
	n.problems = problemsource.NewMonitor(problemsource.Daemon{
		Mesh: n.mesh, Peers: n.peers, Agent: n.agent, ACLs: n.acls, Client: n.forwarder, Webhooks: n.webhooks.Observe,
		View: n.views.Snapshot, Members: n.reports.Members, Network: n.network.Status, Upgrade: n.observeRollouts,
		Schedulers: n.services, CSI: n.csi, Security: n.security.Observe, Silences: n.silences.Observe,
		Settings: n.settings.Observe, Admin: n.admin.Observe, Usage: n.usage.Observe, Snapshots: n.offsite.Observe,
		Limits: n.observeLimits, Outage: n.outages.Observe,
		Rewind: n.rewinds.Observe, LeaderBehind: n.witness.LeaderBehind,
		Tokens: n.observeTokens, DiskShortages: n.findDiskShortages,
		Deadlines: func(r *problems.Report) {
			if r.TLSValidFrom, r.TLSExpires = n.tls.ValidFrom(), n.tls.Expires(); n.snapshots != nil {
				r.SnapshotDue = n.snapshots.Due()
			}
		},
	})
	n.serviceMetrics = n.newServiceMetrics()
	n.timePulls()
	return errors.Join(n.metrics.Register(n.problems), n.metrics.Register(n.usageRecorder))
}
