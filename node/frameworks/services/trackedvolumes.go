package services

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"path"
	"reflect"
	"slices"
	"strings"
	"time"

	"muster/node/frameworks/app"
	"muster/node/frameworks/placement"
	"muster/node/frameworks/services/instance"
	"muster/node/frameworks/services/protection"
	"muster/node/secrets/catalog"
	"muster/offers/composelabel"
	"muster/offers/generation"
	"muster/offers/mesos"
	"muster/offers/registry/gate"
)

// The scheduler tracks a group volume from its first move, or once a user asks for standby copies or backups. A tracked
// volume is a Service that never has a task. Each of its instances is the live copy on one node, so moves, standby
// copies, backups and the list of copies need no code of their own. Its copies have no reservations: the worker
// creates, installs and deletes them (arrangements.go).

const trackedKeys = "volume" // followed by the volume's ID, which begins with a slash

// volumePollInterval is how often the tracked volumes are compared with the nodes and with their users' tasks.
const volumePollInterval = 3 * time.Second

// volumeRecord is a stored tracked volume. The fields below Name follow from its users, and outlive them.
type volumeRecord struct {
	Group string `json:"group" since:"6"`
	Name  string `json:"name" since:"6"`

	Shared      bool             `json:"shared,omitempty" since:"6"`  // see app.GroupMount
	PerNode     bool             `json:"perNode,omitempty" since:"6"` // a global service uses it
	Standby     *app.Standby     `json:"standby,omitempty" since:"6"`
	Backup      *app.Backup      `json:"backup,omitempty" since:"6"`
	Pools       []string         `json:"pools,omitempty" since:"6"`
	Constraints []app.Constraint `json:"constraints,omitempty" since:"6"`
}

// trackedVolume is what a Service has in addition if it is a group volume.
type trackedVolume struct {
	volumeRecord
	owner        catalog.Consumer        // the user whose backup settings apply
	arrangements map[string]*arrangement // by instance ID
	unused       bool                    // it has had no users since its node last confirmed it
	switched     bool                    // this leader has given it another live copy
}

func (s *Scheduler) loadTrackedVolume(value []byte) error {
	var r volumeRecord
	err := json.Unmarshal(value, &r)
	if err == nil {
		s.addTrackedVolume(r)
	}
	return err
}

func (s *state) addTrackedVolume(r volumeRecord) *Service {
	sv := &Service{state: s, id: GroupVolumeID(r.Group, r.Name), Instances: map[string]*Instance{}}
	sv.volume = &trackedVolume{volumeRecord: r}
	sv.defineVolume()
	s.services[sv.id], s.changed[sv.id] = sv, true
	setKey(&s.volumeIndex.tracked, sv.id, sv)
	return sv
}

// defineVolume derives the definition that the code for services reads.
func (sv *Service) defineVolume() {
	r := sv.volume.volumeRecord
	a := &app.App{
		ID: sv.id, Instances: max(len(sv.Instances), 1), Standby: r.Standby, Backup: r.Backup, Pools: r.Pools,
		Constraints: r.Constraints,
		Container:   &app.Container{Volumes: []app.Volume{{ContainerPath: r.Name, Persistent: &app.Persistent{}}}},
	}
	if r.PerNode {
		a.Replication = app.Global
	}
	sv.App, sv.Active = a, a
}

// trackProtectedVolumes tracks the volumes whose users ask for protection.
func (s *Scheduler) trackProtectedVolumes() {
	if s.volumeIndex.jobsVersion == 0 || len(s.volumeIndex.users) == 0 || !s.policy.SupportsFormat(gate.V6) {
		return
	}
	for _, id := range slices.Sorted(maps.Keys(s.volumeIndex.users)) {
		if s.volumeIndex.tracked[id] != nil || slices.ContainsFunc(s.volumeIndex.users[id], volumeUser.protects) {
			s.trackVolume(id)
		}
	}
}

// trackVolume tracks a volume that has users. It also tracks their other shared volumes, because their label stops
// placing them.
func (s *state) trackVolume(id string) {
	users := s.volumeIndex.users[id]
	if s.volumeIndex.tracked[id] == nil {
		s.addTrackedVolume(volumeRecord{Group: users[0].group, Name: users[0].Name}).store()
	}
	for _, u := range users {
		for _, m := range u.mounts {
			if other := GroupVolumeID(u.group, m.Name); u.Shared && m.Shared && m.Whole() && s.services[other] == nil {
				s.trackVolume(other)
			}
		}
	}
}

// convergeVolume is converge for a tracked volume.
func (u updater) convergeVolume() {
	u.refreshAgents()
	u.locateLiveCopies()
	if u.volumeIndex.jobsVersion != 0 {
		u.applyUsers()
		u.adoptLiveCopies()
	}
	if u.App.Instances != max(len(u.Instances), 1) {
		u.defineVolume()
	}
	u.backups.advance(u.now, u.Service)
	u.recoverLostCopies()
	u.mover.createSecondaries(u.now, u.Service)
	u.mover.advance(u.now, u.Service)
	if setMember(u.standbys.watched, u.id, u.wantsStandby() || len(u.copies.byID) > 0); u.standbys.watched[u.id] {
		u.standbys.reconcile(u.Service)
		u.standbys.createCopies(u.now, u.Service)
	}
	u.planArrangements()
	if u.volume.unused && len(u.users())+len(u.Instances)+len(u.moves)+len(u.copies.byID) == 0 {
		u.untrackVolume()
	} else if u.policy.GroupVolumes.SetHome(u.volume.Group, u.volume.Name, new(u.home())) {
		u.wakeUsers()
	}
}

func (sv *Service) wakeUsers() {
	for _, u := range sv.users() {
		if u.service != nil {
			sv.changed[u.service.id] = true
			delete(sv.starting, u.service.id) // discards the refusals, and revives the offers
		}
	}
}

func (u updater) untrackVolume() {
	u.App = nil
	u.backups.advance(u.now, u.Service)
	u.write(trackedKeys+u.id, nil)
	u.policy.GroupVolumes.SetHome(u.volume.Group, u.volume.Name, nil)
	delete(u.services, u.id)
	delete(u.volumeIndex.tracked, u.id)
}

// applyUsers takes the volume's settings from the first user that has each. A volume without users keeps its standby
// copies, but gets no more backups, which would replace the earlier ones with equal data.
func (u updater) applyUsers() {
	v, users := u.volume, u.users()
	next := v.volumeRecord
	if next.Backup, v.unused = nil, v.unused || len(users) == 0; len(users) > 0 {
		next = volumeRecord{Group: v.Group, Name: v.Name}
		next.Pools, next.Constraints = placementOf(users[0].app)
	}
	for _, user := range slices.Backward(users) {
		next.Shared = next.Shared || user.Shared
		next.PerNode = next.PerNode || user.app.IsGlobal() || user.service != nil && user.service.isStoppedGlobal()
		if user.app.Standby != nil && user.HoldsData() {
			next.Standby = user.app.Standby
			next.Pools, next.Constraints = placementOf(user.app)
		}
		if user.app.Backup != nil && user.IsWritten() {
			next.Backup, v.owner = user.app.Backup, user.consumer()
		}
	}
	if !reflect.DeepEqual(next, v.volumeRecord) {
		v.volumeRecord = next
		u.defineVolume()
		u.store()
	}
}

func (sv *Service) isStoppedGlobal() bool {
	a := sv.definitionBeforeStop()
	return a != nil && a.IsGlobal()
}

// placementOf returns the pools of a definition, and those of its constraints that do not depend on other instances.
func placementOf(a *app.App) (pools []string, constraints []app.Constraint) {
	for _, c := range a.FollowingVolumes(true).Constraints {
		if c[1] == "IS" || c[1] == "LIKE" || c[1] == "UNLIKE" || c[1] == "CLUSTER" && c.Value() != "" {
			constraints = append(constraints, c)
		}
	}
	return append(pools, a.Pools...), constraints
}

// newCopy returns the record of a copy that no node has yet.
func (sv *Service) newCopy(now time.Time, index int, n *placement.Node) *Instance {
	return sv.copyWithUUID(now, index, n, sv.driver.UUID())
}

func (sv *Service) copyWithUUID(now time.Time, index int, n *placement.Node, uuid string) *Instance {
	v := sv.volume
	id := path.Join(strings.ReplaceAll(v.Group, "/", "_"), v.Name) + "#" + uuid // see node/agent/volume
	return &Instance{
		Service: sv.id, Index: index, Task: placement.TaskID(placement.InstanceID(sv.id, uuid), 0), Dormant: true,
		Agent: n.Agent, Host: n.Host, Region: n.Region, Zone: n.Zone, Staged: now,
		Volumes: []placement.Volume{{ID: id, Path: v.Name}}, State: mesos.TaskState_TASK_KILLED.String(),
	}
}

// adoptLiveCopies adds an instance for each node on which the users have the volume. It is Provisional until the node
// has confirmed that. The data stays where it is, and its tasks keep running.
func (u updater) adoptLiveCopies() {
	if slices.ContainsFunc(u.moves, isActive) && len(u.Instances) == 0 {
		return
	}
	taken := map[string]bool{} // agent IDs and host names
	for _, i := range u.Instances {
		taken[i.Agent], taken[i.Host] = true, true
	}
	for _, v := range u.unusedCopies() {
		taken[v.Agent] = taken[v.Agent] || v.State == Incoming || v.State == Retained && v.record.Generation > 0
	}
	for _, agent := range u.agentsWithData() {
		if m, known := u.agentTable.byID[agent]; known && !taken[agent] && !taken[m.Host] {
			u.adoptCopyOn(u.now, u.highestIndex(-1)+1, m.Node)
			taken[agent], taken[m.Host] = true, true
		}
	}
}

func (sv *Service) adoptCopyOn(now time.Time, index int, n *placement.Node) {
	i := sv.newCopy(now, index, n)
	i.Provisional = true
	sv.index(i)
	sv.storeInstance(i)
}

// agentsWithData returns the agents on which the volume is in use, or belongs if it has the scope shared.
func (sv *Service) agentsWithData() []string {
	shared, first := sv.volume.Shared && !sv.volume.PerNode, len(sv.Instances) == 0
	if shared && !first {
		return nil
	}
	used := sv.agentsOfUsers(sv.users(), first)
	if !shared {
		return used
	}
	switch beside := sv.agentOfOtherVolumes(); {
	case beside != "" && (len(used) == 0 || slices.Contains(used, beside)):
		return []string{beside}
	case beside != "":
		return used[:1]
	}
	return sv.agentsNamed(chosenHost(sv.users()))
}

// chosenHost returns the node that `muster compose` has chosen for the users of a shared volume, or "".
func chosenHost(users []volumeUser) (host string) {
	for _, u := range users {
		if stopped := u.service != nil && u.app.Instances == 0; u.Shared && (host == "" || !stopped) {
			host = cmp.Or(u.app.Labels[composelabel.Node], host) // a stopped service may have an earlier choice
		}
	}
	return host
}

// agentsOfUsers returns the agents on which users write to a volume. With past, it adds those on which they have.
func (s *state) agentsOfUsers(users []volumeUser, past bool) []string {
	var agents, hosts []string
	for _, u := range users {
		if !u.Writable {
			continue
		}
		if agents = append(agents, u.job.Running...); past {
			agents, hosts = append(agents, u.job.Ran...), append(hosts, u.hosts()...)
		}
		if u.service != nil {
			for _, i := range u.service.Instances {
				if i.Running() && !i.Dormant && i.Config == u.app.VersionInfo.LastConfigChange {
					agents = append(agents, i.Agent)
				}
			}
		}
	}
	agents = slices.DeleteFunc(append(agents, s.agentsNamed(hosts...)...), func(agent string) bool {
		return s.agentTable.byID[agent].Node == nil
	})
	slices.Sort(agents)
	return slices.Compact(agents)
}

// agentsNamed returns one agent for each host name that the cluster has, and prefers those that are reachable.
func (s *state) agentsNamed(hosts ...string) []string {
	found := map[string]string{}
	for n := 0; len(hosts) > 0 && n < len(s.agentTable.source); n++ {
		m, known := s.agentTable.byID[s.agentTable.source[n].GetInfo().GetId().GetValue()]
		if known && slices.Contains(hosts, m.Host) && (found[m.Host] == "" || m.state != agentUnreachable) {
			found[m.Host] = m.Agent
		}
	}
	return slices.Sorted(maps.Values(found))
}

// agentOfOtherVolumes returns the agent with the other shared volumes of a volume's users, or "".
func (sv *Service) agentOfOtherVolumes() string {
	for _, u := range sv.users() {
		for _, other := range sv.trackedAmong(u.group, u.mounts) {
			if i := other.onlyCopy(); other != sv && i != nil && !i.Lost && other.volume.Shared {
				return i.Agent
			}
		}
	}
	return ""
}

// onlyCopy returns the instance of a tracked volume if all its users share one, and otherwise nil.
func (sv *Service) onlyCopy() *Instance {
	if len(sv.Instances) != 1 || sv.volume.PerNode {
		return nil
	}
	return sv.sortedInstances()[0]
}

// locateLiveCopies notices missing and lost nodes. No task's status would.
func (u updater) locateLiveCopies() {
	var gone map[string]bool
	for _, i := range u.sortedInstances() {
		m, known := u.agentTable.byID[i.Agent]
		if !known && gone == nil {
			gone = u.goneAgents()
		}
		switch lost := !known && (gone[i.Agent] || u.successorOf(i) != ""); {
		case i.Provisional && u.volume.unused:
			u.deleteInstance(i)
		case lost && !i.Lost:
			i.Provisional = false
			u.backups.markLost(u.Service, i)
		}
		i.AgentMissing = !known || m.state == agentUnreachable
	}
}

// recoverLostCopies brings the data of lost nodes back, on their replacements or as backup.onLoss says.
func (u updater) recoverLostCopies() {
	for _, i := range u.sortedInstances() {
		successor, heir := u.successorOf(i), u.heirOf(i)
		if !i.Lost || !u.restoresAutomatically(i, successor != "") ||
			u.recoverer.recoveryHold(u.Service, i.Index) != "" {
			continue
		}
		if a := u.volume.arrangements[i.ID()]; heir != "" && (a == nil || !a.missing) {
			continue // the disk may have returned
		}
		r, possible := u.backups.recoveryRequest(u.Service, i)
		if r.Agent = cmp.Or(u.agentOfCompanions(i.Index), successor); u.volume.PerNode {
			r.Agent, possible = heir, possible && heir != ""
		}
		if !possible {
			continue
		}
		choose := u.mover.chooseTarget
		if r.from.record != nil {
			choose = u.mover.chooseTargetForCopy
		}
		if target, err := choose(u.now, u.Service, i.Index, r, u.recentMachines()); err == nil {
			u.mover.create(u.now, u.Service, i.Index, r, target)
		}
	}
}

// heirOf returns the agent that has taken the host name of a copy's agent, which has left the cluster, or "".
func (s *state) heirOf(i *Instance) string {
	if _, known := s.agentTable.byID[i.Agent]; known {
		return ""
	}
	return strings.Join(s.agentsNamed(i.Host), "")
}

// forgetLostCopy lets the users of a lost copy start without its data.
func (s *Scheduler) forgetLostCopy(sv *Service, i *Instance) error {
	if m := sv.activeMove(i.Index); m != nil {
		return inProgress(m)
	}
	if !i.Lost {
		return invalid("/", "this is the live copy of a group volume, on %s: delete it with `muster volume rm %s`, or "+
			"remove the node first if it is lost", i.Host, path.Join(sv.volume.Group, sv.volume.Name))
	}
	sv.replaceVolumeHost(i.Host, "")
	sv.deleteInstance(i)
	return nil
}

// createCopies gives the instances that lack a standby copy one.
func (sb *standbys) createCopies(now time.Time, sv *Service) {
	if !sv.wantsStandby() {
		return
	}
	sv.copies.lacking = slices.DeleteFunc(sv.copies.lacking, func(i *Instance) bool {
		n := sv.chooseStandbyNode(i)
		if n != nil {
			c := &protection.Standby{Copy: sv.newCopy(now, i.Index, n), Source: i.ID()}
			sv.requestCreation(c.Copy)
			sb.add(sv, c)
			sb.store(c)
		}
		return n != nil
	})
}

// chooseStandbyNode prefers a node on which the users could continue, then one with the standby copies of their other
// volumes, and then the one with the fewest copies. It returns nil if no node may have the copy.
func (sv *Service) chooseStandbyNode(source *Instance) (best *placement.Node) {
	exclusion, request, beside := sv.standbyExclusion(), sv.moveRequest(source.Index, "-"),
		sv.standbyAgentOfCompanions(source)
	count, own := map[string]int{}, map[string]bool{source.Agent: true}
	for _, c := range sv.copies.byID {
		count[c.Copy.Agent]++
		own[c.Copy.Agent] = own[c.Copy.Agent] || c.Source == source.ID()
	}
	bestRank := []int{2}
	for _, m := range sv.agentTable.list() {
		if m.state != agentActive || own[m.Agent] || !sv.responds(m.Agent) || exclusion(m.Agent) != "" ||
			!sv.policy.AgentSupports(m.Agent, gate.V6) {
			continue
		}
		unusable := !sv.volume.PerNode && request.ExclusionReason(m.Node) != ""
		rank := []int{compareBool(unusable, false), compareBool(m.Agent != beside, false), count[m.Agent]}
		if slices.Compare(rank, bestRank) < 0 {
			best, bestRank = m.Node, rank
		}
	}
	return best
}

// home tells the schedulers where the volume's users may run.
func (sv *Service) home() placement.VolumeHome {
	v := sv.volume
	h := placement.VolumeHome{ID: sv.id, Shared: v.Shared, PerNode: v.PerNode, Owner: v.owner}
	for _, i := range sv.sortedInstances() {
		c := placement.LiveCopy{Agent: i.Agent, Host: i.Host, Node: sv.agentTable.byID[i.Agent].Node,
			Wait: sv.whyUnusable(i)}
		if m := sv.activeMove(i.Index); m != nil && sv.allHaveReached(m, protection.Ready) {
			c.JobsWait = "is about to be moved or restored"
		}
		if h.Copies = append(h.Copies, c); sv.heldForMove(i.Index) {
			setKey(&h.Vacate, i.Agent, true)
		}
	}
	for _, m := range sv.moves {
		if i := m.Secondary; i != nil && len(sv.placed.onAgent[i.Agent]) == 0 {
			setKey(&h.Unused, i.Agent, true)
			if a := v.arrangements[i.ID()]; !m.Active() && i.KillPending && (a == nil || !a.done) {
				setKey(&h.Vacate, i.Agent, true)
			}
		}
	}
	return h
}

// whyUnusable completes the sentence "the volume ..." if no task may start on a live copy, and otherwise returns "".
func (sv *Service) whyUnusable(i *Instance) string {
	switch a := sv.volume.arrangements[i.ID()]; {
	case sv.heldForMove(i.Index) || i.Lost && sv.activeMove(i.Index) != nil:
		return "is being moved or restored"
	case i.Lost:
		return "was lost with " + i.Host + ": see `muster status`"
	case i.Provisional:
		return ""
	case a != nil && a.problem != "" && !a.done:
		return fmt.Sprintf("is unavailable on %s: %s", i.Host, a.problem)
	case a == nil || !a.done || sv.volume.unused:
		return "is on " + i.Host + ", which has not confirmed that yet"
	}
	return ""
}

// loadHomes publishes the tracked volumes of a new leader. No task starts on them until their nodes have confirmed
// them.
func (s *Scheduler) loadHomes() {
	homes := map[string]map[string]placement.VolumeHome{}
	for _, sv := range s.volumeIndex.tracked {
		sv.defineVolume()
		ofGroup := homes[sv.volume.Group]
		setKey(&ofGroup, sv.volume.Name, sv.home())
		homes[sv.volume.Group] = ofGroup
	}
	s.policy.GroupVolumes.LoadHomes(homes)
}

func (s *Scheduler) pollTrackedVolumes() {
	for id := range s.volumeIndex.tracked {
		s.changed[id] = true
	}
}

// resumeGeneration lets tasks mount a live copy again after its move was abandoned.
func (sv *Service) resumeGeneration(i *Instance) {
	if g := i.ExpectedGeneration(); g != generation.Resumed(g) && i.VolumePhase() == instance.Confirmed {
		i.Generation = generation.Resumed(g)
		sv.storeInstance(i)
	}
}
