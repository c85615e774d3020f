package composelabel

import (
	"strconv"
	"time"
)

// The keys of the labels that the daemon reads.
const (
	Project     = "muster.compose.project"
	Service     = "muster.compose.service"
	Edition     = "muster.compose.edition" // see CurrentEdition
	OneOff      = "muster.compose.one-off"
	ReplacedBy  = "muster.compose.replaced-by"
	Suspended   = "muster.compose.suspended"
	Stopped     = "muster.compose.stopped"
	StopTimeout = "muster.compose.stop-timeout"
	Retries     = "muster.compose.retries"
	DependsOn   = "muster.compose.depends-on" // comma-separated IDs of services
	Items       = "muster.compose.items"      // comma-separated KIND:NAME of the secrets and configs that Compose stores
	Digest      = "muster.compose.digest"     // of a job's definition, and of the versions of its items

	DockerRestrictions = "muster.compose.docker-restrictions" // "true" or absent; 0.7.0 neither sets nor reads it
	RunsOnce           = "muster.compose.runs-once"           // likewise; see definition.App.RunsOnce

	PostStart = "muster.compose.post_start" // hooks as JSON, with their environment variables
	PreStop   = "muster.compose.pre_stop"   // likewise
	Image     = "muster.compose.image"      // the image's digest and defaults as JSON, with its commands

	NetworkOf     = "muster.compose.network-of"     // the last segment of a service's ID
	NetworkShared = "muster.compose.network-shared" // "true" if other services may name this one in NetworkOf

	Networks  = "muster.compose.networks"  // comma-separated names, as Docker would create them
	Internal  = "muster.compose.internal"  // "true" if all of those networks are internal
	DNS       = "muster.compose.dns"       // comma-separated addresses of name servers
	Addresses = "muster.compose.addresses" // comma-separated NETWORK=IP
	Reach     = "muster.compose.reach"     // see WholeCluster

	EndpointMode  = "muster.compose.endpoint-mode"  // "vip" if the service's names resolve to its virtual IP
	ContainerName = "muster.compose.container-name" // for reverse lookups
)

// CurrentEdition is the value of the label Edition. Without it, a node of 0.7.0 gives a container an init process,
// lower limits and a new address at each start.
const CurrentEdition = "2"

// WholeCluster is the value of the label Reach with which containers resolve the short names of services outside all
// groups, and connect to other projects from internal networks.
const WholeCluster = "cluster"

// Options are the ways in which a service behaves like a Docker container. The zero value is an ordinary service.
type Options struct {
	ProjectNetworks    bool // it has the names and networks of a project
	ContainerAddresses bool // it keeps its address, and resolves the project's names to containers
	SignalMainOnly     bool // a stop signals only the main process
	CommandIsPID1      bool // it has no init process unless it requests one
	HighLimits         bool // it may have many more open files and threads by default
	KeepLayers         bool // a restart keeps the container's files
	KeepImages         bool // an update does not resolve tags again
	KeepEmptyVolumes   bool // a failed first launch is repeated on the same volumes
	ExcuseNeverHealthy bool // a health check that has never passed does not block updates
	Substituted        bool // it runs another command for now, and needs its layers again afterwards
	DockerRestrictions bool // cap-add applies only to root, and a tmpfs is noexec by default

	NetworkOf     string // the service of the same group whose network it joins, instead of having its own
	NetworkShared bool   // other services of its group may join its network
	SharesDNSPort bool   // in the host network, it can listen on port 53 of all addresses

	// These apply to a service that is scaled to zero.
	ResumeContainers   bool           // its next start continues with the same images and files
	RecreateContainers bool           // its next start uses the tags that were pulled since
	DeleteLayers       bool           // its files are obsolete
	GracePeriod        *time.Duration // overrides the one that its tasks were started with; may be nil

	HealthRetries uint32 // failed checks before it is unhealthy

	PostStart Hooks // run after each start of its container, except for `compose run`
	PreStop   Hooks // run before the stop signal
}

// Parse decodes the labels of a definition. It ignores invalid numbers, because labels accept any text.
func Parse(labels map[string]string) Options {
	member, stopped, substituted := labels[Project] != "", labels[Stopped], labels[ReplacedBy] != ""
	o := Options{
		ProjectNetworks: member, SignalMainOnly: member, KeepImages: member, KeepEmptyVolumes: member,
		ContainerAddresses: member, CommandIsPID1: member, HighLimits: member, SharesDNSPort: member,
		ExcuseNeverHealthy: member, KeepLayers: member && labels[OneOff] == "" && !substituted, Substituted: substituted,
		ResumeContainers: labels[Suspended] != "" && stopped == "", RecreateContainers: stopped != "",
		DeleteLayers: stopped == "true",
	}
	o.DockerRestrictions = labels[DockerRestrictions] == "true"
	o.NetworkOf, o.NetworkShared = labels[NetworkOf], labels[NetworkShared] == "true"
	if seconds, valid := parseNumber(labels[StopTimeout]); valid {
		o.GracePeriod = new(time.Duration(seconds) * time.Second)
	}
	o.HealthRetries, _ = parseNumber(labels[Retries])
	o.PreStop = Hooks(labels[PreStop])
	if labels[OneOff] == "" && !substituted {
		o.PostStart = Hooks(labels[PostStart])
	}
	return o
}

type label interface {
	GetKey() string
	GetValue() string
}

// OfTask decodes the labels of a task.
func OfTask[L label](list []L) Options {
	labels := map[string]string{}
	for _, l := range list {
		labels[l.GetKey()] = l.GetValue()
	}
	return Parse(labels)
}

func parseNumber(text string) (n uint32, valid bool) {
	if text != "" {
		if parsed, err := strconv.ParseUint(text, 10, 32); err == nil {
			return uint32(parsed), true
		}
	}
	return 0, false
}
