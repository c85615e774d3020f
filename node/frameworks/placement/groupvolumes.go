package placement

import (
	"cmp"
	"fmt"
	"maps"
	"path"
	"reflect"
	"slices"
	"strings"

	"muster/node/frameworks/definition"
	"muster/node/secrets/catalog"
	"muster/offers/extension/claimvolume"
	"muster/offers/extension/generation"
	"muster/offers/tenant"
)

// GroupVolumes is what the schedulers tell each other about group volumes. The services' scheduler decides where
// they are, and those of the jobs and of Kubernetes report their other users. Each may lag behind the others, so the
// nodes fence the volumes too. For the jobs, a nil value tracks nothing.
type GroupVolumes struct {
	// OnHomes and OnUsers are called after each change. They must not block, and may be nil.
	OnHomes, OnUsers func()
	// Mutex may be nil if only one goroutine uses the value.
	Mutex tenant.Locker

	homes map[string]map[string]VolumeHome // by group and name; nil until the services' scheduler has loaded
	jobs  map[string]JobVolumes            // by job ID; nil until the jobs' scheduler has loaded

	claims        map[string][]ClaimVolume // by cluster
	claimWatchers map[*func()]bool

	homesVersion, jobsVersion, claimsVersion int
}

// VolumeHome tells where the users of a tracked group volume may run. It is never modified.
type VolumeHome struct {
	ID      string
	Path    string // its name in messages, such as /shop/uploads
	Wait    string // why no task may start on any node, or ""
	Copies  []LiveCopy
	PerNode bool             // each node has its own data, because of a global service
	Unused  map[string]bool  // the agents with a copy that tasks must not mount
	Vacate  map[string]bool  // the agents on which its users must stop
	Owner   catalog.Consumer // whose secrets its backups use

	Occupied map[string]bool // for a claim, the agents that may not have shelved an earlier copy yet

	Unplaced bool // it has no node yet, so a job must propose one instead of starting there
}

// LiveCopy is the directory of a group volume that tasks mount on one node.
type LiveCopy struct {
	Agent, Host string
	Node        *Node  // nil if the agent is not in the cluster
	Wait        string // why no task may start on it, or ""
	JobsWait    string // why no job may, or ""
	NewWait     string // why no task may write to it together with new volumes, or ""
	Drained     bool   // its node is being drained, or has been
	Exists      bool   // its node has confirmed it, so no task may create it

	// These are set only for the volume of a claim.
	ID         string
	Generation uint64
	Lost       bool
	Unreserved bool // its node cannot install it until the cluster has reserved disk space
}

// JobVolumes describes a job that mounts group volumes. It is never modified.
type JobVolumes struct {
	App     *definition.App // its ID is the job's path
	Owner   catalog.Consumer
	Running []string // the agents with its tasks, sorted
	Ran     []string // the agents of its earlier tasks, sorted; nil once its definition has changed in this term

	Proposed string // an agent on which a task could start if its Unplaced volumes were there, or ""
}

// Reset prepares for a new term.
func (g *GroupVolumes) Reset() {
	defer g.lock()()
	g.homes, g.jobs, g.claims = nil, nil, nil
}

// LoadHomes replaces all homes, which are given by group and name.
func (g *GroupVolumes) LoadHomes(homes map[string]map[string]VolumeHome) {
	g.update(&g.homesVersion, g.OnHomes, func() bool { g.homes = homes; return true })
	g.wakeClaimWatchers()
}

// SetHome sets or, if home is nil, deletes the home of a volume. It reports whether that is a change.
func (g *GroupVolumes) SetHome(group, name string, home *VolumeHome) bool {
	changed := g.update(&g.homesVersion, g.OnHomes, func() bool {
		old, had := g.homes[group][name]
		if g.homes == nil || home == nil && !had || home != nil && had && reflect.DeepEqual(old, *home) {
			return false
		}
		next := map[string]VolumeHome{} // readers keep the old map
		maps.Copy(next, g.homes[group])
		if delete(next, name); home != nil {
			next[name] = *home
		}
		if g.homes[group] = next; len(next) == 0 {
			delete(g.homes, group)
		}
		return true
	})
	if changed && group == claimvolume.Group {
		g.wakeClaimWatchers()
	}
	return changed
}

// SetJobs updates some jobs, by ID. A value without an App deletes its job. With replace, it deletes all others.
func (g *GroupVolumes) SetJobs(changed map[string]JobVolumes, replace bool) {
	if g == nil {
		return
	}
	g.update(&g.jobsVersion, g.OnUsers, func() (differs bool) {
		if differs = replace; replace {
			g.jobs = map[string]JobVolumes{}
		}
		for id, j := range changed {
			old := g.jobs[id]
			sameAgents := slices.Equal(old.Running, j.Running) && slices.Equal(old.Ran, j.Ran) && old.Proposed == j.Proposed
			if g.jobs == nil || (old.App == j.App && sameAgents) {
				continue
			}
			if g.jobs[id], differs = j, true; j.App == nil {
				delete(g.jobs, id)
			}
		}
		return differs
	})
}

func (g *GroupVolumes) lock() (unlock func()) {
	if g.Mutex == nil {
		return func() {}
	}
	g.Mutex.Lock()
	return g.Mutex.Unlock
}

func (g *GroupVolumes) update(version *int, notify func(), change func() bool) bool {
	unlock := g.lock()
	changed := change()
	if changed {
		*version++
	}
	unlock()
	if changed && notify != nil {
		notify()
	}
	return changed
}

// JobsSince returns the jobs, sorted by ID, if they have loaded and have changed since a version.
func (g *GroupVolumes) JobsSince(version int) (all []JobVolumes, current int) {
	defer g.lock()()
	if g.jobs == nil || g.jobsVersion == version {
		return nil, version
	}
	for _, id := range slices.Sorted(maps.Keys(g.jobs)) {
		all = append(all, g.jobs[id])
	}
	return all, g.jobsVersion
}

// HomesVersion returns a number that changes with the homes.
func (g *GroupVolumes) HomesVersion() int {
	if g == nil {
		return 0
	}
	defer g.lock()()
	return g.homesVersion
}

// Homes returns the homes of a group's tracked volumes by name. loaded is false while they are unknown.
func (g *GroupVolumes) Homes(group string) (homes VolumeHomes, loaded bool) {
	if g == nil {
		return nil, true
	}
	defer g.lock()()
	return g.homes[group], g.homes != nil
}

// SecretConsumer returns as whom the backups of a service or a tracked volume read secrets.
func (g *GroupVolumes) SecretConsumer(id, role string) catalog.Consumer {
	homes, _ := g.Homes(path.Dir(id))
	for _, h := range homes {
		if h.ID == id && h.Owner != (catalog.Consumer{}) {
			return h.Owner
		}
	}
	return catalog.Consumer{Service: id, Role: role}
}

// VolumeHomes holds the homes of one group's volumes by name.
type VolumeHomes map[string]VolumeHome

// VolumeUser is a definition with the group volumes that it must run with.
type VolumeUser struct {
	App      *definition.App
	Mounts   []definition.GroupMount
	IsJob    bool
	Resident bool // the task has to start on the node of its persistent volumes

	Own map[string]bool // the agents whose copies it has used, if a volume has several
}

// Unplaced returns the path of a mounted volume that needs the proposal of a node, or "".
func (homes VolumeHomes) Unplaced(mounts []definition.GroupMount) string {
	for _, m := range mounts {
		if homes[m.Name].Unplaced && !m.PerNode {
			return homes[m.Name].Path
		}
	}
	return ""
}

// Locates reports whether one of the mounts has a tracked volume with the scope shared.
func (homes VolumeHomes) Locates(mounts []definition.GroupMount) bool {
	return slices.ContainsFunc(mounts, func(m definition.GroupMount) bool { return m.Shared && len(homes[m.Name].Copies) > 0 })
}

// Vacates reports whether a task with the mounts must stop on an agent.
func (homes VolumeHomes) Vacates(mounts []definition.GroupMount, agent string) bool {
	return slices.ContainsFunc(mounts, func(m definition.GroupMount) bool { return homes[m.Name].Vacate[agent] })
}

// HasLeft reports whether one of the mounts has a tracked volume that has moved away from an agent.
func (homes VolumeHomes) HasLeft(mounts []definition.GroupMount, agent string) bool {
	return slices.ContainsFunc(mounts, func(m definition.GroupMount) bool { return homes[m.Name].Unused[agent] })
}

// AddCopiesLabel names the mounted volumes of which an agent has confirmed a copy. The agent may lose a copy, together with
// its own record of it, before the next confirmation.
func (homes VolumeHomes) AddCopiesLabel(labels map[string]string, mounts []definition.GroupMount, agent string) {
	var names []string
	for _, m := range mounts {
		if homes[m.Name].existsOn(agent) {
			names = append(names, m.Name)
		}
	}
	if len(names) > 0 {
		labels[generation.CopiesLabel] = strings.Join(names, "\n")
	}
}

// Exclusion returns why a user's tracked volumes keep it from starting on a node, or "".
func (homes VolumeHomes) Exclusion(u VolumeUser, n *Node) string {
	writesNew := homes.writesNewVolume(u, n.Agent)
	for _, m := range u.Mounts {
		if why := homes[m.Name].exclusion(u, m, n, writesNew); why != "" {
			return fmt.Sprintf("the volume %s %s", homes[m.Name].Path, why)
		}
	}
	return ""
}

// writesNewVolume reports whether a user would write to a persistent or tracked volume that an agent does not have yet.
func (homes VolumeHomes) writesNewVolume(u VolumeUser, agent string) bool {
	if !u.IsJob && !u.Resident && u.App.IsResident() {
		return true
	}
	return slices.ContainsFunc(u.Mounts, func(m definition.GroupMount) bool {
		h, tracked := homes[m.Name]
		return tracked && m.Writable && !h.existsOn(agent)
	})
}

func (h VolumeHome) existsOn(agent string) bool {
	return slices.ContainsFunc(h.Copies, func(c LiveCopy) bool { return c.Agent == agent && c.Exists })
}

func (h VolumeHome) exclusion(u VolumeUser, m definition.GroupMount, n *Node, writesNew bool) string {
	if h.Wait != "" {
		return h.Wait
	}
	perNode := h.PerNode || m.PerNode || u.App.IsGlobal() // a global reader needs no copy
	isGuess := !perNode && len(h.Copies) > 1 && !u.Resident && !u.Own[n.Agent] && h.leavesChoice(u)
	if isGuess {
		return "has different data on several nodes: see `muster status`"
	}

	for _, c := range h.Copies {
		switch {
		case c.Agent == n.Agent && m.Writable && writesNew && c.NewWait != "":
			return cmp.Or(c.Wait, c.NewWait)
		case c.Agent == n.Agent && u.IsJob:
			return cmp.Or(c.Wait, c.JobsWait)
		case c.Agent == n.Agent:
			return c.Wait
		case c.Host == n.Host:
			return cmp.Or(c.Wait, "is on an earlier node of this name")
		}
	}
	if len(h.Copies) == 0 || (perNode && !h.Unused[n.Agent] && (u.App.IsGlobal() || h.mayAddCopy(u))) {
		return ""
	}
	if c := h.Copies[0]; len(h.Copies) == 1 {
		return cmp.Or(c.Wait, c.describeLocation())
	}
	return "is on other nodes"
}

// describeLocation completes the sentence "the volume ...".
func (c LiveCopy) describeLocation() string {
	if !c.Drained {
		return "is on " + c.Host
	}
	return fmt.Sprintf("is on %s, which is drained: have an admin run `muster node reactivate %[1]s` or "+
		"`muster node drain %[1]s --move-volumes`", c.Host)
}

// leavesChoice reports whether a user could start on some copies instead of others. A service that needs a node for each
// instance has no choice if it occupies all of them.
func (h VolumeHome) leavesChoice(u VolumeUser) bool {
	count := h.CountCopiesFor(u.App)
	occupiesAll := !u.IsJob && runsOnePerNode(u.App) && u.App.Instances >= count
	return count > 1 && !occupiesAll
}

// CountCopiesFor returns how many live copies a definition's pools and constraints permit. A lost copy counts too.
func (h VolumeHome) CountCopiesFor(a *definition.App) (count int) {
	matches := Matcher(a)
	for _, c := range h.Copies {
		if c.Node == nil || matches(c.Node) {
			count++
		}
	}
	return count
}

// Obstacle returns an obstacle if a definition excludes the node of one of its volumes, or if two of those are on
// different nodes. Otherwise it returns nil.
func (homes VolumeHomes) Obstacle(a *definition.App, group string) *Obstacle {
	if a.IsGlobal() {
		return nil
	}

	var firstName, firstHost string
	for _, m := range a.GroupMounts() {
		h := homes[m.Name]
		if h.PerNode || m.PerNode || len(h.Copies) != 1 || h.Copies[0].Node == nil || h.Copies[0].Wait != "" {
			continue
		}

		name, host := path.Join(group, m.Name), h.Copies[0].Host
		if h.CountCopiesFor(a.FollowingVolumes(true)) == 0 {
			return &Obstacle{
				Kind:   ObstacleConstraints,
				Cause:  fmt.Sprintf("the volume %s is on %s, which its constraints or pools exclude", name, host),
				Remedy: fmt.Sprintf("correct them, or run `muster service move %s --to NODE`", name),
			}
		}
		if firstHost == "" {
			firstName, firstHost = name, host
		} else if host != firstHost {
			return &Obstacle{
				Kind:   ObstacleConstraints,
				Cause:  fmt.Sprintf("the volume %s is on %s, but %s is on %s", firstName, firstHost, name, host),
				Remedy: fmt.Sprintf("run `muster service move %s --to %s`", name, firstHost),
			}
		}
	}
	return nil
}

// SpreadObstacle returns an obstacle if a service's concurrent tasks need more nodes than one of its volumes is on, or
// else nil. A new volume will be on one node.
func (homes VolumeHomes) SpreadObstacle(a *definition.App, tasks int) *Obstacle {
	if tasks < 2 || !runsOnePerNode(a) {
		return nil
	}
	for _, m := range a.GroupMounts() {
		h := homes[m.Name]
		bindsTasks := m.Whole() && !h.PerNode && !m.PerNode && (m.Writable || len(h.Copies) > 0)
		nodes := max(len(h.Copies), 1)
		if !bindsTasks || h.Wait != "" || tasks <= nodes {
			continue
		}
		return &Obstacle{
			Kind: ObstacleConstraints,
			Cause: fmt.Sprintf("a UNIQUE constraint or a fixed host port requires %d nodes, but the volume %s binds its "+
				"instances to %d", tasks, path.Join(path.Dir(a.ID), m.Name), nodes),
			Remedy: "for separate data on each node, use `mode: global` or persistent volumes; otherwise let the " +
				"instances share a node",
		}
	}
	return nil
}

// mayAddCopy reports whether a user of a volume with data per node gets its own data on another node. That is the case
// only if it does not take the place of a task that had one of the copies.
func (h VolumeHome) mayAddCopy(u VolumeUser) bool {
	matches, usable := Matcher(u.App), 0
	for _, c := range h.Copies {
		if c.Node == nil || !u.Resident && matches(c.Node) {
			usable++
		}
	}
	return usable < max(u.App.Instances, 1)
}
