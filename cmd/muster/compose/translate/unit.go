package translate

import (
	"regexp"
	"slices"
	"strings"
	"time"

	"muster/cmd/muster/compose/allow"
	"muster/cmd/muster/compose/storage"
	"muster/node/frameworks/definition"
	"muster/node/frameworks/projects"
	"muster/offers/extension/composelabel"
	"muster/offers/extension/nodearch"
)

// Labels of the services and jobs of a project.
const (
	ProjectLabel = composelabel.Project
	ServiceLabel = composelabel.Service // the name in the Compose file
	VolumesLabel = composelabel.Volumes
	ItemsLabel   = composelabel.Items
	NodeLabel    = composelabel.Node

	HostPathsLabel    = composelabel.HostPaths
	ImageVolumesLabel = "muster.compose.image-volumes" // comma-separated VOLUME paths of the image, or "none"
)

// Kind selects how a unit runs.
type Kind string

// The kinds of units.
const (
	Service   Kind = "service"
	OneTime   Kind = "one-time job" // runs when its definition has changed
	Triggered Kind = "job"          // runs on a schedule or on request
)

// Unit is the translation of one Compose service.
type Unit struct {
	Name       string // in the Compose file
	ID         string // such as /shop/web or shop.backup
	Kind       Kind
	Definition map[string]any // in the JSON form of a service, or of a job with its schedules
	Needs      []Dependency
	Shared     []*storage.Volume // its volumes with the scope shared
	Node       string            // host name; set by PinToNode
	Settings   []allow.Need      // that its node must have

	Unstored    []string // for each path whose files Docker would keep but the definition does not: cause and remedy
	NewlyStored []string // the image's VOLUME paths that get a volume with this definition
	NewlyBound  []string // the targets of bind mounts that get a volume, and that an outdated service has not mounted

	Constraints   []definition.Constraint // as translated, without those of PinToNode and AvoidNodes
	Platform      string                  // from the key platform, or ""
	Pools         []string                // node pools, from x-muster
	GPUs          int                     // for each container
	OnFailure     projects.FailureAction  // of its release
	HealthyWithin time.Duration           // time after which Docker would consider a starting container unhealthy
	PullInterval  time.Duration           // of a periodic pull_policy, or 0
	NeverPulls    bool                    // pull_policy is never, and the image is not built
	pullsAtUp     bool                    // pull_policy is always

	WantsUnconfined bool // the file disables the seccomp filter; see Input.Unconfined
	PublishesSSH    bool // it publishes port 22, which needs a node setting
	SharesNetwork   bool // it is on either side of a `network_mode: service:NAME`
	CallsHostServer bool // it uses host-gateway for a server outside the project
	Skipped         bool // it is a one-time job with no replicas
	HasNodeData     bool // it is global, and its clients would see different data on each node
}

// Dependency is a dependency on another unit.
type Dependency struct {
	Unit      *Unit
	Condition string // types.ServiceConditionStarted, …Healthy or …CompletedSuccessfully
	Required  bool
	Restart   bool // the unit restarts if up replaces the containers of the dependency
}

// RequireNode restricts a unit to a node.
func (u *Unit) RequireNode(hostname string) { u.constrain("hostname", "IS", hostname) }

// PinToNode places a unit on the node that has its shared volumes and host paths. The definition names the node chosen,
// which differs if the cluster has moved the volumes since. The cluster deletes the constraint if the unit
// follows its volumes instead. See definition.App.FollowingVolumes.
func (u *Unit) PinToNode(hostname, chosen string) {
	u.Node = hostname
	u.RequireNode(chosen)
	object(u.Definition, "labels")[NodeLabel] = chosen
	for _, v := range u.Shared {
		v.Node = hostname
	}
}

// AvoidNodes keeps a unit away from nodes.
func (u *Unit) AvoidNodes(hostnames []string) {
	if len(hostnames) > 0 {
		c := AvoidingNodes(hostnames)
		u.constrain(c[0], c[1], c[2])
	}
}

// AvoidingNodes returns the constraint that excludes the nodes with the given host names.
func AvoidingNodes(hostnames []string) definition.Constraint {
	var quoted []string
	for _, name := range slices.Sorted(slices.Values(hostnames)) {
		quoted = append(quoted, regexp.QuoteMeta(name))
	}
	return definition.Constraint{"hostname", "UNLIKE", strings.Join(quoted, "|")}
}

// RequireArchitecture keeps the unit on the nodes of one architecture.
func (u *Unit) RequireArchitecture(architecture string) {
	u.Constraints = append(u.Constraints, definition.Constraint{nodearch.Attribute, "IS", architecture})
	u.constrain(nodearch.Attribute, "IS", architecture)
}

func (u *Unit) constrain(field, operator, value string) {
	parent, constraint := u.Definition, any([]any{field, operator, value})
	if u.Kind != Service {
		parent = object(u.Definition, "run", "placement")
		constraint = map[string]any{"attribute": field, "operator": operator, "value": value}
	}
	list, _ := parent["constraints"].([]any)
	parent["constraints"] = append(list, constraint)
}

func (u *Unit) dockerFields() map[string]any {
	if u.Kind != Service {
		return object(u.Definition, "run", "docker")
	}
	return object(u.Definition, "container", "docker")
}

func (u *Unit) setImage(name string) { u.dockerFields()["image"] = name }

// Image returns the name of the unit's image.
func (u *Unit) Image() string {
	name, _ := u.dockerFields()["image"].(string)
	return name
}

// AlwaysPulls reports whether the unit has the pull policy always.
func (u *Unit) AlwaysPulls() bool { return u.pullsAtUp || u.dockerFields()["forcePullImage"] == true }

// HasPullConfig reports whether x-muster gives the unit its own image registry credentials.
func (u *Unit) HasPullConfig() bool { return u.dockerFields()["pullConfig"] != nil }

// object returns a nested JSON object, and creates it if necessary.
func object(parent map[string]any, path ...string) map[string]any {
	for _, key := range path {
		child, ok := parent[key].(map[string]any)
		if !ok {
			child = map[string]any{}
			parent[key] = child
		}
		parent = child
	}
	return parent
}

func (u *Unit) label(name string) []string {
	value, _ := object(u.Definition, "labels")[name].(string)
	return SplitLabel(value)
}

// UsesItem reports whether the unit mounts one of the project's items, given as KIND:NAME.
func (u *Unit) UsesItem(item string) bool { return slices.Contains(u.label(ItemsLabel), item) }
