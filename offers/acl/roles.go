package acl

import (
	"encoding/json"
	"fmt"
	"maps"
	"strings"

	"muster/offers/mesos"
)

// Root is the principal of a caller that can read a node's data directory. It has the role Admin. Like
// BuiltInPrincipal, the name cannot be used in HTTP Basic credentials.
const Root = "muster:root"

// UsersStore is the store in the replicated state that has one entry per user. Each value is a JSON object that
// includes the fields of Grant.
const UsersStore = "users"

// Role is a predefined set of actions. It is unrelated to resource roles and node roles.
type Role string

// The roles of users. A user that has been removed has the empty role, which allows nothing.
const (
	Admin    Role = "admin"
	Deployer Role = "deployer"
	Viewer   Role = "viewer"
)

// Grant describes what a user may do. It replaces the ACL rules for that user.
type Grant struct {
	Role  Role   `json:"role,omitempty"`
	Group string `json:"group,omitempty"` // limits the role to one service group, such as /shop
}

// Users looks up the grants of the cluster's users.
type Users interface {
	Grant(name string) (g Grant, found bool)
	// HasUsers reports whether the cluster has any user. If it does, anonymous clients may change nothing.
	HasUsers() bool
}

// scope says for which objects a role has an action.
type scope int

const (
	wholeCluster scope = iota + 1 // any object, unless the user is limited to a group
	ownObjects                    // like wholeCluster, but only objects that the user's own principal created
	alsoInGroup                   // also for users that are limited to a group; the caller must check the group
)

// viewerActions are the actions of viewers and deployers.
var viewerActions = map[Action]scope{
	ViewFrameworks: wholeCluster, ViewTasks: wholeCluster, ViewExecutors: wholeCluster, ViewContainers: wholeCluster,
	ViewStandalone: wholeCluster, ViewRoles: wholeCluster, ViewFlags: wholeCluster, GetQuotas: wholeCluster,
	GetEndpoints: wholeCluster, GetMaintenanceSchedules: wholeCluster, GetMaintenanceStatuses: wholeCluster,
	AccessSandboxes: alsoInGroup, // viewers may read only the logs
}

// deployerActions are the additional actions of deployers.
var deployerActions = map[Action]scope{
	RunTasks: alsoInGroup, LaunchSessionAs: alsoInGroup, LaunchSessionUnder: alsoInGroup, AttachInput: alsoInGroup,
	AttachOutput: alsoInGroup, WaitNested: alsoInGroup, KillNested: alsoInGroup, RemoveNested: alsoInGroup,
	LaunchNestedAs: wholeCluster, LaunchNestedUnder: wholeCluster,
	RegisterFrameworks: alsoInGroup, reserveResources: wholeCluster, createVolumes: wholeCluster,
	resizeVolumes: wholeCluster, teardownFrameworks: ownObjects, unreserveResources: ownObjects,
	destroyVolumes: ownObjects,
}

func (g Grant) allows(name string, do Action, object string) bool {
	var s scope
	switch g.Role {
	case Admin:
		return true
	case Deployer:
		s = max(viewerActions[do], deployerActions[do])
	case Viewer:
		s = viewerActions[do]
	}
	return s == alsoInGroup || g.Group == "" && (s == wholeCluster || s == ownObjects && object == name)
}

// Covers reports whether the grant's group contains an ID such as /shop/web. It does not check the role.
func (g Grant) Covers(id string) bool { return g.Group == "" || strings.HasPrefix(id, g.Group+"/") }

// CoversGroup reports whether a group is the grant's group or lies inside it.
func (g Grant) CoversGroup(id string) bool { return id == g.Group || g.Covers(id) }

// CoversJob reports whether the grant's group contains a job. The job shop.backup belongs to the group /shop.
func (g Grant) CoversJob(id string) bool { return g.Covers("/" + strings.ReplaceAll(id, ".", "/")) }

// CoversTask reports whether a task or executor belongs to the grant's group. The task IDs of a service or job begin
// with its ID.
func (g Grant) CoversTask(f *mesos.FrameworkInfo, id string) bool {
	switch {
	case g.Group == "":
		return true
	case f.GetPrincipal() != BuiltInPrincipal:
		return g.CoversFramework(f)
	case f.GetName() == "marathon":
		return g.Covers("/" + strings.ReplaceAll(id, "_", "/"))
	case f.GetName() == "metronome":
		job, _, _ := strings.Cut(id, "_")
		return g.CoversJob(job)
	}
	return false
}

// String describes the grant, as in "deployer in group /shop".
func (g Grant) String() string {
	switch {
	case g.Role == "":
		return "removed"
	case g.Group == "":
		return string(g.Role)
	}
	return fmt.Sprintf("%s in group %s", g.Role, g.Group)
}

// Grant returns the grant of a principal that is a user of the cluster.
func (r *Rules) Grant(principal string) (g Grant, found bool) {
	switch {
	case principal == Root:
		return Grant{Role: Admin}, true
	case r == nil || r.Users == nil:
		return Grant{}, false
	}
	return r.Users.Grant(principal)
}

// AuthorizeGroup returns an error if the principal is limited to a group that does not contain id. It does not check
// the principal's role.
func (r *Rules) AuthorizeGroup(principal, id string) error {
	if g, _ := r.Grant(principal); !g.Covers(id) {
		return mesos.Errorf("User '%s' is limited to group %s, which does not contain %s", principal, g.Group, id)
	}
	return nil
}

// WithUsers returns rules in which users have the rights of their roles. The rules of r apply to other principals.
func (r *Rules) WithUsers(users Users) *Rules {
	out := Rules{Permissive: true}
	if r != nil {
		out = *r
	}
	out.Users = users
	return &out
}

// Grants implements Users for a fixed set of users, by name.
type Grants map[string]Grant

// With returns a copy of gs that is updated from entries of UsersStore. A nil value deletes a user.
func (gs Grants) With(entries map[string][]byte) Grants {
	out := Grants{}
	maps.Copy(out, gs)
	for name, value := range entries {
		var g Grant
		if json.Unmarshal(value, &g) != nil {
			g = Grant{} // a damaged entry allows nothing
		}
		if out[name] = g; value == nil {
			delete(out, name)
		}
	}
	return out
}

// Grant implements Users.
func (gs Grants) Grant(name string) (Grant, bool) {
	g, found := gs[name]
	return g, found && (g.Role != "" || gs.HasUsers())
}

// HasUsers implements Users.
func (gs Grants) HasUsers() bool {
	for _, g := range gs {
		if g.Role != "" {
			return true
		}
	}
	return false
}
