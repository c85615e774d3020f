package placement

import (
	"time"

	"muster/node/frameworks/definition"
	"muster/node/netmap/exposed"
	"muster/node/secrets/catalog"
	"muster/offers/extension/tasklabel"
	"muster/offers/mesos"
	"muster/offers/registry"
	"muster/offers/registry/gate"
	"muster/offers/tenant"
)

// Policy holds everything that a scheduler knows besides its own records and the master's events: the cluster's
// settings, which are fixed for a leader's term, and its changing state.
type Policy struct {
	Cluster // required

	Roles      []string // allowed roles, from the "roles" setting; empty allows all
	NoRoot     bool     // the setting no_root_submissions
	NamedUsers bool     // ACLs restrict run_tasks, so users must be given by name, not by numeric ID

	DefaultNetwork     string // the setting default_network_name; see definition.ResolveContext
	HomeRegion         string // the cluster's home region; see Request
	ReplaceLostVolumes bool   // the setting lost_volumes is replace

	MinReadyTime time.Duration // the setting min_ready_time

	ObserveRecord func(key string, record any) // lets the simulation check what a scheduler stores; may be nil

	// The schedulers share these two, and write to them. A scheduler that runs without the other may leave them nil.
	Ledger       *tenant.Ledger // the usage of the groups' quotas
	GroupVolumes *GroupVolumes  // the locations and users of group volumes
}

// Cluster is the state of the cluster that the schedulers read. They call it on their own goroutines, so no method may
// block or do I/O. They do not modify the results.
//
// The daemon (package builtin) and the simulation implement each method themselves, and embed no other implementation.
// A new input therefore does not compile until the simulation supplies it.
type Cluster interface {
	Nodes
	Members
	Recovery
	Images
	Groups
	Subsystems

	// UpgradeFinished reports whether no node of the previous release can lead or run a task any more.
	UpgradeFinished() bool
}

// RequireFields returns an error if a new definition sets a field that the previous release lacks, unless the
// upgrade is finished.
func (p Policy) RequireFields(definition any) error {
	if p.UpgradeFinished() {
		return nil
	}
	return gate.Check(definition)
}

// Nodes describes the agents and their machines.
type Nodes interface {
	// Agents returns the agents in the replicated state, sorted by ID.
	Agents() []*registry.Agent
	// Unoffered returns the agents, with their offered resources counted as in use.
	Unoffered() []Machine
	// Sites returns the site of each agent, as far as it is known.
	Sites() map[string]string
	// Unresponsive returns the IDs of the agents whose nodes do not respond.
	Unresponsive() map[string]bool
	// RebootDeadline returns until when instances with data wait for an agent that has shut down cleanly. It returns an
	// earlier time for other agents.
	RebootDeadline(agent string) time.Time
	// OversubscriptionOff reports whether an agent is known to have that setting.
	OversubscriptionOff(agent string) bool
}

// Members describes the admins' decisions about nodes.
type Members interface {
	// TrustedLabels returns the labels that were assigned to an agent's node. Unlike attributes, the node cannot choose
	// them.
	TrustedLabels(agent string) map[string]string
	// IsConfined reports whether a member is trusted only with its own tasks.
	IsConfined(peer string) bool
	// IsRemoved reports whether a member has been removed from the cluster.
	IsRemoved(peer string) bool
	// Replacement reports whether an admin has declared a replacement for the machine of an agent, and returns the new
	// machine's agent ID once it has one.
	Replacement(agent, host string) (successor string, declared bool)
	// IsTemporaryPool reports whether a join token adds temporary nodes to a pool, which may then be empty. The name
	// pool.All stands for any pool.
	IsTemporaryPool(name string) bool
}

// Recovery describes the nodes after the replicated state was restored from a snapshot.
type Recovery interface {
	// Inventories returns the first inventory of each node in this term, oldest first. It is needed only after a
	// recovery, and must include a node before the master handles its registration.
	Inventories() []Inventory
	// AwaitedNodes returns the names of the nodes that may have volumes which the records lack, although no recovery
	// has begun.
	AwaitedNodes() []string
	// ReadmittedWorkers returns the names of the confined workers that a recovered state lacked, and whose agents have
	// not registered since, by peer ID.
	ReadmittedWorkers() map[string]string
}

// Images describes the images that were pushed to the cluster, and those in image registries.
type Images interface {
	// IsPushed reports whether an image was pushed to the cluster.
	IsPushed(image string) bool
	// LookupPushed describes the image that a pushed tag refers to now. It returns the zero value for other names.
	LookupPushed(image string) PushedImage
	// MayHaveExpired reports whether a tag is missing from a repository that has pushed tags.
	MayHaveExpired(image string) bool
	// ImagePlatforms returns where one of a definition's images can run. The pin has a name, and may have a digest. The
	// call may start a lookup in the background, after which the scheduler's ImagePlatformsChanged is called.
	ImagePlatforms(a *definition.App, image tasklabel.ImagePin) ImagePlatforms
}

// PushedImage describes an image that the cluster stores.
type PushedImage struct {
	Digest    string
	ShortName bool // it was pushed without its group's name; see definition.Home.Image
}

// Groups describes the groups and their secrets.
type Groups interface {
	// Directory returns the groups and their settings.
	Directory() tenant.Directory
	// LookupSecret finds a cluster secret or config by its clean name.
	LookupSecret(kind catalog.Kind, name string) (catalog.Item, bool)
	// CheckRouteValue returns an error unless a route can use a version of a secret. Version 0 is the current one.
	CheckRouteValue(name string, version int, use catalog.RouteUse) error
	// HasSecretDir reports whether any node may have a secret_dir.
	HasSecretDir() bool
}

// LimitsEgress reports whether the group of a service or job has egress rules.
func (p Policy) LimitsEgress(path string) bool {
	group, _ := p.Directory().Settings.Find(path)
	return group.LimitsEgress()
}

// Subsystems holds the restrictions that come from the container runtime, CSI, the network and Kubernetes.
type Subsystems interface {
	// CheckTask returns an error if no agent could start a task, for example because of an unsupported Docker parameter.
	CheckTask(*mesos.TaskInfo) error
	// CheckVolume returns why a new task on an agent could not use a CSI volume now, or "" if it could.
	CheckVolume(agent string, v *definition.CSIVolume) string
	// MapIsPaused reports whether the leader holds back the changes of the network map.
	MapIsPaused() bool
	// KubernetesClaims returns the ports and hosts of the Kubernetes clusters.
	KubernetesClaims() exposed.Claims
	// DelaysDrain reports whether other tasks still need a service in order to leave a draining agent.
	DelaysDrain(service, agent string) bool
}
