package tenant

import (
	"fmt"
	"path"
	"slices"
	"strings"

	"muster/offers/acl"
	"muster/offers/extension/pool"
)

// Directory describes the tenants of a cluster. A tenant is a group that has settings other than nested ones, or to
// which a deployer is limited. The zero value has no tenants.
type Directory struct {
	Settings Groups   `json:"settings"`
	Tenants  []string `json:"tenants"` // sorted
	Teams    []string `json:"-"`       // the groups to which a deployer is limited; sorted
	Secured  bool     `json:"-"`       // the cluster is secured, so groups without settings are restricted too

	Pushed PushedImages `json:"-"` // known only on the leader
}

// NewDirectory returns the Directory of an unsecured cluster.
func NewDirectory(settings Groups, users acl.Grants) Directory {
	var teams []string
	for _, g := range users {
		if g.Role == acl.Deployer && g.Group != "" {
			teams = append(teams, g.Group)
		}
	}
	slices.Sort(teams)
	teams = slices.Compact(teams)

	tenants := slices.Clone(teams)
	for id, s := range settings {
		if !s.Nested {
			tenants = append(tenants, id)
		}
	}
	slices.Sort(tenants)
	return Directory{Settings: settings, Tenants: slices.Compact(tenants), Teams: teams}
}

// Owner returns the outermost tenant that contains a path, or "".
func (d Directory) Owner(member string) string {
	for group := range ancestors(member) {
		if _, found := slices.BinarySearch(d.Tenants, group); found {
			return group
		}
	}
	return ""
}

// Rules returns the rules that bind a user who is limited to a group, for the service or job with the given path.
func (d Directory) Rules(group, member string) Rules {
	s, found := d.Settings.Find(member)
	return Rules{
		Group: group, Restricted: found || d.Secured, Allow: s.Allow, Pools: s.Pools,
		Quota: d.Settings.QuotasOf(member).Lowest(), Tenants: d.Tenants, Pushed: d.Pushed,
		Team: d.TeamOfProject(group),
	}
}

// TeamOfProject returns the parent of a group that has the setting Project, or "".
func (d Directory) TeamOfProject(group string) string {
	if !d.Settings[group].Project || d.Owner(group) == "" {
		return ""
	}
	return path.Dir(group)
}

// DefaultsToBridge reports whether a definition that names no network gets the bridge network. A service or job that
// exists does not move between the host network and the bridge because of a group's settings.
func (d Directory) DefaultsToBridge(member string, exists, onHostNetwork bool) bool {
	r := d.Rules(d.Owner(member), member)
	switch {
	case r.Group == "" || !r.Restricted:
		return false
	case exists:
		return !onHostNetwork
	}
	return !r.allows(HostNetwork)
}

// Rules say what the tasks of a user who is limited to a group may use.
type Rules struct {
	Group      string
	Team       string // see Directory.TeamOfProject
	Restricted bool   // only the allowances in Allow apply, instead of all
	Allow      []Allowance
	Pools      pool.Selector
	Quota      Quota
	Tenants    []string // each owns the image names that begin with its own
	Pushed     PushedImages
}

func (r Rules) allows(a Allowance) bool { return !r.Restricted || slices.Contains(r.Allow, a) }

// Review collects the reasons why tasks or their definition break the Rules.
type Review struct {
	Rules
	reasons []string
}

// DenyIf records a reason if denied is true. The reason begins with the name of a field.
func (r *Review) DenyIf(denied bool, format string, args ...any) {
	if denied {
		r.reasons = append(r.reasons, fmt.Sprintf(format, args...))
	}
}

// CheckName denies a name that is outside the group.
func (r *Review) CheckName(field, name string) {
	r.DenyIf(!ContainsName(r.Group, name), "%s: %.80q, which is outside the group", field, name)
}

// IsTeamName reports whether the group is a project, and a name is directly below its team. The name need not be valid.
func (r Rules) IsTeamName(name string) bool {
	return r.Team != "" && ContainsName(r.Team, name) && !strings.Contains(name[len(r.Team)+1:], "/")
}

// CheckItem denies a secret or config that belongs neither to the group nor to its team. inCluster is false for a name
// that may select a file in a node's secret_dir. Such a file has no scope, so a team does not share it.
func (r *Review) CheckItem(field, name string, inCluster bool) {
	parent := path.Dir(r.Group)
	switch {
	case r.IsTeamName(name):
		r.DenyIf(!inCluster, "%s: %.80q, which the cluster does not store", field, name)
	case parent != "/" && path.Dir(name) == parent:
		r.DenyIf(true, "%s: %.80q, which is outside the group (ask a deployer of %s for `muster group set %s --project`)",
			field, name, parent, r.Group)
	default:
		r.CheckName(field, name)
	}
}

// ContainsName is like Contains, for a name that has not been validated and may lead out of the group.
func ContainsName(group, name string) bool { return Contains(group, name) && !hasParentComponent(name) }

// hasParentComponent reports whether a path has the component "..". It does not clean the path first, because the
// component before it may be a symbolic link.
func hasParentComponent(name string) bool { return slices.Contains(strings.Split(name, "/"), "..") }

// Reasons returns the distinct reasons, sorted.
func (r *Review) Reasons() []string { return slices.Compact(slices.Sorted(slices.Values(r.reasons))) }

// Err returns an error that lists the reasons, or nil if there are none.
func (r *Review) Err() error {
	const maxReasons = 20
	reasons := r.Reasons()
	if len(reasons) == 0 {
		return nil
	}
	if len(reasons) > maxReasons {
		reasons = append(reasons[:maxReasons], fmt.Sprintf("and %d more", len(reasons)-maxReasons))
	}
	return fmt.Errorf("a user that is limited to group %s may not use %s", r.Group, strings.Join(reasons, "; "))
}
