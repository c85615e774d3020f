package tenant

import (
	"slices"

	"muster/offers/mesos"
)

// IsolationLabel is the label in which the master records a task's Isolation.Group at its launch. The task's node may
// not know that group yet. The task of a job or framework is isolated by default only if it has the label, so that a
// running one keeps its clients.
const IsolationLabel = "muster.isolated_group"

// IsIsolated reports whether the settings turn isolation on.
func (s Settings) IsIsolated() bool { return s.Isolated != nil && *s.Isolated }

// BlocksOutsideClients reports whether the group is isolated, and its deployers cannot make exceptions.
func (s Settings) BlocksOutsideClients() bool {
	return s.IsIsolated() && !slices.Contains(s.Allow, OutsideClients)
}

// BlocksClient reports whether the group's isolation overrides an entry of allowFrom.
func (s Settings) BlocksClient(id string) bool {
	return s.BlocksOutsideClients() && id != s.ID && !Contains(s.ID, id)
}

// Isolation describes the isolated groups that contain a service, job or framework. The zero value admits every client.
type Isolation struct {
	Group    string // the innermost one
	Explicit string // the innermost one that is isolated by its settings, and not only because it has a deployer

	settings Settings // the result of Groups.Find
}

// IsolationOf returns the isolation of the service, job or framework with the given path.
func (d Directory) IsolationOf(member string) Isolation { return d.IsolationSince(member, "") }

// IsolationSince is like IsolationOf for a member that has belonged to a team, which may have no deployer any more.
func (d Directory) IsolationSince(member, team string) (i Isolation) {
	i.settings, _ = d.Settings.Find(member)
	byDefault := true
	for group := range ancestors(member) {
		_, hasDeployer := slices.BinarySearch(d.Teams, group)
		switch s := d.Settings[group]; {
		case s.IsIsolated():
			i.Group, i.Explicit = group, group
		case s.Isolated != nil:
			byDefault = false
		case (hasDeployer || group == team) && byDefault:
			i.Group = group
		}
	}
	return i
}

// TeamOf returns the innermost group that contains a path and has a deployer, or "".
func (d Directory) TeamOf(member string) (team string) {
	for group := range ancestors(member) {
		if _, hasDeployer := slices.BinarySearch(d.Teams, group); hasDeployer {
			team = group
		}
	}
	return team
}

// IsIsolatedByDefault reports whether a group is isolated only because it has a deployer.
func (d Directory) IsIsolatedByDefault(group string) bool {
	i := d.IsolationOf(PathOfFrameworks(group))
	return i.Group == group && i.Explicit != group
}

// Excludes reports whether a group is outside the explicitly isolated one, if there is one.
func (i Isolation) Excludes(group string) bool {
	return i.Explicit != "" && group != i.Explicit && !Contains(i.Explicit, group)
}

// LimitClients returns the allowFrom list that is in effect for a service, given the fields of its definition. An empty
// list admits every client.
func (i Isolation) LimitClients(service string, allowFrom []string, allowAll bool) []string {
	s := i.settings
	coversGroup := func(id string) bool { return s.BlocksClient(id) && (id == "/" || Contains(id, s.ID)) }
	switch {
	case i.Group == "":
		return allowFrom
	case allowAll && (i.Explicit == "" || slices.Contains(s.Allow, OutsideClients)):
		return nil
	case allowAll:
		return []string{i.Explicit}
	case len(allowFrom) == 0:
		return []string{i.Group}
	case slices.ContainsFunc(allowFrom, coversGroup):
		return []string{s.ID}
	}
	if allowed := slices.DeleteFunc(slices.Clone(allowFrom), s.BlocksClient); len(allowed) > 0 {
		return allowed
	}
	return []string{service}
}

// WithIsolationLabel returns the labels of a framework's task, with IsolationLabel if the task is in an isolated group.
func (d Directory) WithIsolationLabel(f *mesos.FrameworkInfo, t *mesos.TaskInfo) *mesos.Labels {
	if len(d.Teams)+len(d.Settings) == 0 {
		return t.Labels
	}
	group := d.IsolationOf(PathOfTask(f, t.GetTaskId().GetValue())).Group
	if group == "" {
		return t.Labels
	}
	return withLabel(t.Labels, IsolationLabel, group)
}
