package tenant

import (
	"cmp"
	"encoding/json"
	"fmt"
	"iter"
	"maps"
	"slices"
	"strings"

	"muster/offers/acl"
	"muster/offers/extension/allowlist"
	"muster/offers/extension/pool"
	"muster/offers/mesos"
)

const (
	// Store is the store in the replicated state that has the Settings of each group, by ID.
	Store = "groups"
	// Path is the collection of group settings in the API. A group's ID follows it.
	Path = "/muster/v1/groups"
	// SubgroupPath is where a group's deployers change the nested settings of its subgroups. A subgroup's ID follows it.
	SubgroupPath = "/muster/v1/subgroups"
)

// Settings are the limits of a group. They cover its subgroups too.
type Settings struct {
	ID    string   `json:"id"`
	Quota Quota    `json:"quota,omitempty"`
	Pools []string `json:"pools,omitempty"` // the allowed node pools; empty for only the default pool
	// Isolated closes the group's tasks to other groups if it is true. False turns off the isolation that a group with
	// a deployer has by default.
	Isolated *bool       `json:"isolated,omitempty"`
	Allow    []Allowance `json:"allow,omitempty"`

	// Egress lists the destinations outside the cluster network that the group's tasks may connect to; see
	// allowlist.Parse. A request without it keeps the stored list.
	Egress []string `json:"egress,omitempty"`
	// Weight scales the group's fair share. A request without it keeps the stored one, and 1 is not stored.
	Weight *float64 `json:"weight,omitempty"`

	// Nested marks the settings of a subgroup that only add a quota or isolation to those of the enclosing groups. The
	// deployers of an enclosing group may change them.
	Nested bool `json:"nested,omitempty" since:"8"`

	// Project lets the deployers of this group use the secrets and configs directly below its parent, as far as their
	// scopes allow, and push images there. The parent must belong to a tenant.
	Project bool `json:"project,omitempty" since:"8"`
}

// Allowance lifts one restriction of a group.
type Allowance string

// The allowances.
const (
	HostNetwork Allowance = "host-network"
	CNINetworks Allowance = "cni-networks"
	NoImage     Allowance = "no-image"
	// OutsideClients lets a service in an isolated group admit other clients with allowFrom, expose and publish.
	OutsideClients Allowance = "outside-clients"
)

var allowances = []Allowance{HostNetwork, CNINetworks, NoImage, OutsideClients}

// Validate checks everything but the ID.
func (s Settings) Validate() error {
	for _, a := range s.Allow {
		if !slices.Contains(allowances, a) {
			return fmt.Errorf("allow: got %.40q, expected one of %q", a, allowances)
		}
	}
	if err := pool.Selector(s.Pools).Validate(); err != nil {
		return fmt.Errorf("pools: %w", err)
	}
	if err := s.validateEgress(); err != nil {
		return fmt.Errorf("egress: %w", err)
	}
	return cmp.Or(s.validateWeight(), s.Quota.validate(), s.validateNested())
}

func (s Settings) validateNested() error {
	var field string
	switch {
	case !s.Nested:
		return nil
	case len(s.Pools) > 0:
		field = "pools"
	case len(s.Allow) > 0:
		field = "allow"
	case s.LimitsEgress():
		field = "egress"
	case s.ShareWeight() != 1:
		field = "weight"
	default:
		return nil
	}
	return fmt.Errorf("%s: the settings of %s are nested, so they can have only a quota and isolation: "+
		"an admin can set this for the outermost group", field, s.ID)
}

func (s Settings) validateEgress() error {
	if !s.LimitsEgress() {
		return nil
	}
	if len(s.Egress) == 0 {
		return fmt.Errorf("got an empty list, expected destinations, %s or %s", allowlist.All, allowlist.None)
	}
	for _, a := range []Allowance{HostNetwork, CNINetworks} {
		if slices.Contains(s.Allow, a) {
			return fmt.Errorf("the rules cannot be enforced in a group that allows %s: remove one of the two settings", a)
		}
	}
	_, err := allowlist.Parse(s.Egress)
	return err
}

// LimitsEgress reports whether the group has egress rules.
func (s Settings) LimitsEgress() bool {
	return s.Egress != nil && !slices.Equal(s.Egress, []string{allowlist.All})
}

// Normalized returns the settings as they are stored and listed.
func (s Settings) Normalized() Settings {
	if !s.LimitsEgress() {
		s.Egress = nil
	}
	if s.ShareWeight() == 1 {
		s.Weight = nil
	}
	return s
}

// Status is a group's settings with the resources that count towards its quota.
type Status struct {
	Settings
	Used map[string]float64 `json:"used"`

	IsolatedByDefault bool `json:"isolatedByDefault,omitempty"` // it has a deployer, and does not set Isolated

	// These fields are set only on request, and only in a cluster that shares by group.
	Share    *Share `json:"share,omitempty"`
	Implicit bool   `json:"implicit,omitempty"` // the group has no settings
}

// Violation is a stored definition that the deployers of its group could not deploy.
type Violation struct {
	Kind   string `json:"kind"` // "service" or "job"
	ID     string `json:"id"`
	Group  string `json:"group"`
	Reason string `json:"reason"`
	Image  string `json:"image,omitempty"` // if set, the service or job is outside of Group, and uses this image of it
}

// Groups holds settings by group ID. Of the groups that contain a path, at most one has settings that are not Nested.
type Groups map[string]Settings

// Decode decodes the entries of Store. A damaged entry isolates its group and lets it start nothing new.
func Decode(entries map[string][]byte) Groups {
	all := Groups{}
	for id, value := range entries {
		var s Settings
		if json.Unmarshal(value, &s) != nil {
			s = Settings{Isolated: new(true), Quota: Quota{"cpus": 0, "mem": 0}}
		}
		s.ID = id
		all[id] = s
	}
	return all
}

// With returns a copy of all that is updated from entries of Store. A nil value deletes a group's settings.
func (all Groups) With(entries map[string][]byte) Groups {
	out := Groups{}
	maps.Copy(out, all)
	for id, s := range Decode(entries) {
		out[id] = s
		if entries[id] == nil {
			delete(out, id)
		}
	}
	return out
}

// Find returns the settings of the group that contains a path. It ignores nested ones.
func (all Groups) Find(member string) (Settings, bool) {
	for group := range ancestors(member) {
		if s, found := all[group]; found && !s.Nested {
			return s, true
		}
	}
	return Settings{}, false
}

// Enclosing returns the settings of all groups that contain a path, outermost first.
func (all Groups) Enclosing(member string) (list []Settings) {
	for group := range ancestors(member) {
		if s, found := all[group]; found {
			list = append(list, s)
		}
	}
	return list
}

// ancestors yields the groups that contain a path, outermost first, without the root. It omits those whose IDs are too
// long for a tenant, because a stored ID may have any number of segments.
func ancestors(member string) iter.Seq[string] {
	const maxLength = 1024
	return func(yield func(string) bool) {
		for end := 1; end < min(len(member), maxLength); end++ {
			if member[end] == '/' && !yield(member[:end]) {
				return
			}
		}
	}
}

// Contains reports whether a path is in a group or in one of its subgroups.
func Contains(group, member string) bool { return strings.HasPrefix(member, group+"/") }

// PathOfJob returns the path of a job.
func PathOfJob(id string) string { return "/" + strings.ReplaceAll(id, ".", "/") }

// PathOfFrameworks returns the path of a group's frameworks. No service or job has an underscore in its ID.
func PathOfFrameworks(group string) string { return group + "/_frameworks" }

// PathOfTask returns the path of a task's service, job or framework. It returns "" for a framework without a group.
func PathOfTask(f *mesos.FrameworkInfo, task string) string {
	switch group := acl.GroupOf(f); {
	case group != "":
		return PathOfFrameworks(group)
	case f.GetPrincipal() != acl.BuiltInPrincipal:
	case f.GetName() == "metronome":
		job, _, _ := strings.Cut(task, "_")
		return PathOfJob(job)
	case f.GetName() == "marathon":
		const uuidLength = 36
		if end := strings.LastIndex(task[:max(0, len(task)-uuidLength)], ".instance-"); end > 0 {
			return "/" + strings.ReplaceAll(task[:end], "_", "/")
		}
	}
	return ""
}
