package services

import (
	"cmp"
	"fmt"
	"maps"
	"path"
	"slices"
	"time"

	"muster/node/frameworks/placement"
	"muster/node/frameworks/services/protection"
	"muster/offers/registry/gate"
)

// Volumes that have a user in common must be on one node. They are each other's companions, and a request for one
// starts
// a move for each. These moves are ordinary ones, with two barriers: they stop their users when all are ready, and they
// switch in one write when all are sealed. If one goes back or fails, so do the others.

// A volumeRef names the persistent volumes of an index, or a live copy of a tracked volume.
type volumeRef struct {
	sv    *Service
	index int
}

func (v volumeRef) instance() *Instance { return v.sv.residentAt(v.index) }

// compareRefs puts persistent volumes first, because their services have the names that users know.
func compareRefs(a, b volumeRef) int {
	return cmp.Or(compareBool(a.sv.volume != nil, b.sv.volume != nil), cmp.Compare(a.sv.id, b.sv.id), a.index-b.index)
}

func isActive(m *protection.Move) bool { return m.Active() }

// withCompanions returns the volumes, followed by all their companions.
func withCompanions(refs ...volumeRef) []volumeRef {
	for n := 0; n < len(refs); n++ {
		for _, v := range refs[n].neighbors() {
			if !slices.Contains(refs, v) {
				refs = append(refs, v)
			}
		}
	}
	return refs
}

// neighbors returns the volumes that have a user in common with v. A group volume counts only if it has one live copy.
// Otherwise its users are not bound to one node.
func (v volumeRef) neighbors() (found []volumeRef) {
	own := v.instance()
	if own == nil || v.sv.App == nil || v.sv.App.IsGlobal() {
		return nil
	}
	addTracked := func(volumes []*Service) {
		for _, other := range volumes {
			if i := other.onlyCopy(); i != nil && (other.volume.Shared || i.Host == own.Host) {
				found = append(found, volumeRef{other, i.Index})
			}
		}
	}
	if v.sv.volume == nil {
		addTracked(v.sv.trackedVolumes())
		return found
	}
	for _, u := range v.sv.usersAt(own) {
		if addTracked(v.sv.trackedAmong(u.group, u.mounts)); u.service == nil || u.service.App == nil {
			continue
		}
		for _, i := range u.service.sortedInstances() {
			if i.Resident() && (u.Shared || i.Host == own.Host) {
				found = append(found, volumeRef{u.service, i.Index})
			}
		}
	}
	return found
}

func (sv *Service) companions(index int) []volumeRef {
	if sv.volume == nil && len(sv.groupMounts()) == 0 {
		return nil
	}
	return withCompanions(volumeRef{sv, index})[1:]
}

// agentOfCompanions returns the agent that an index's companions are on or are moving to, or "" if all are lost.
func (sv *Service) agentOfCompanions(index int) string {
	for _, v := range sv.companions(index) {
		if m := v.sv.activeMove(v.index); m != nil {
			return m.Agent
		}
		if i := v.instance(); !i.Lost {
			return i.Agent
		}
	}
	return ""
}

// standbyAgentOfCompanions returns an agent with a standby copy of an instance's companions, or "".
func (sv *Service) standbyAgentOfCompanions(i *Instance) string {
	for _, v := range sv.companions(i.Index) {
		for _, c := range v.sv.copies.bySource()[v.instance().ID()] {
			if c.Following || !c.Complete() {
				return c.Copy.Agent
			}
		}
	}
	return ""
}

// defersToCompanion reports whether a companion that has the same trouble comes first in reports. The command that
// recovers it recovers this index too.
func (sv *Service) defersToCompanion(index int, sameTrouble func(*Service, *Instance) bool) bool {
	return slices.ContainsFunc(sv.companions(index), func(v volumeRef) bool {
		return compareRefs(v, volumeRef{sv, index}) < 0 && sameTrouble(v.sv, v.instance())
	})
}

// VolumeID returns the ID for a name, which may be a service's, or the path of a group volume that has users.
func (s *Scheduler) VolumeID(name string) string {
	if s.services[name] != nil {
		return name
	}
	for group := path.Dir(name); ; group = path.Dir(group) {
		id := GroupVolumeID(group, name[len(path.Clean(group+"/x"))-1:])
		if s.services[id] != nil || s.volumeIndex.users[id] != nil {
			return id
		}
		if group == "/" || group == "." {
			return name
		}
	}
}

// RelatedIDs returns an ID with those of the tracked volumes that its service mounts. With companions, it adds those of
// all volumes that move with them.
func (s *Scheduler) RelatedIDs(id string, companions bool) map[string]bool {
	ids, sv := map[string]bool{id: true}, s.services[id]
	if sv == nil {
		return ids
	}
	var refs []volumeRef
	for _, v := range append(sv.trackedVolumes(), sv) {
		if ids[v.id] = true; companions && v.volume != nil && v.onlyCopy() != nil {
			refs = append(refs, volumeRef{v, v.onlyCopy().Index})
		}
	}
	for _, v := range withCompanions(refs...) {
		ids[v.sv.id] = true
	}
	return ids
}

// trackForRequest tracks the group volumes that a request names or has to move.
func (s *Scheduler) trackForRequest(now time.Time, r MoveRequest) error {
	var ids []string
	switch sv := s.services[r.Service]; {
	case sv == nil && s.volumeIndex.users[r.Service] != nil && r.Kind == protection.Relocation:
		ids = []string{r.Service}
	case sv == nil || sv.volume != nil || sv.App == nil || r.Kind != protection.Relocation:
	case sv.App.IsGlobal() && len(sv.groupMounts()) > 0:
		return errGlobal(sv, r.Kind)
	case !sv.App.IsResident() || s.policy.SupportsFormat(gate.V6):
		for _, m := range sv.groupMounts() {
			id := GroupVolumeID(path.Dir(sv.id), m.Name)
			if m.HoldsData() && s.services[id] == nil && (!sv.App.IsResident() || s.untrackedAgent(id) != "") {
				ids = append(ids, id)
			}
		}
	}
	if len(ids) == 0 {
		return nil
	}
	if err := s.policy.RequireFormat(gate.V6, "moving a group volume"); err != nil {
		return err
	}
	if s.volumeIndex.jobsVersion == 0 {
		return &StateError{"the leader is loading the jobs: try again"}
	}
	for _, id := range ids {
		if !s.volumeIndex.users[id][0].Whole() {
			return invalid("/service", "%s is a directory of group volumes: name one of them", id)
		}
		s.trackVolume(id)
	}
	s.settle(now)
	return nil
}

// untrackedAgent returns the agent with the only data of an untracked volume, or "" if there is not exactly one.
func (s *state) untrackedAgent(id string) string {
	users := s.volumeIndex.users[id]
	s.refreshAgents()
	if !users[0].Whole() || slices.ContainsFunc(users, func(u volumeUser) bool { return u.app.IsGlobal() }) {
		return ""
	}
	var agents []string
	if host := chosenHost(users); host != "" {
		agents = s.agentsNamed(host)
	} else {
		agents = s.agentsOfUsers(users, true)
	}
	if len(agents) != 1 || !s.policy.AgentSupports(agents[0], gate.V6) {
		return ""
	}
	return agents[0]
}

// UntrackedVolumes returns the other group volumes that a move could take off their nodes, sorted by ID.
func (s *Scheduler) UntrackedVolumes() (all []VolumeSet) {
	for _, id := range slices.Sorted(maps.Keys(s.volumeIndex.users)) {
		if agent := s.untrackedAgent(id); s.services[id] == nil && agent != "" && s.policy.SupportsFormat(gate.V6) {
			where := placement.Reservation{Agent: agent, Host: s.agentTable.byID[agent].Host}
			all = append(all, s.describeGroupCopy(VolumeSet{Reservation: where, Service: id, State: InUse, Live: true}))
		}
	}
	return all
}

// describeGroupCopy completes a VolumeSet if it is a copy of a group volume.
func (s *Scheduler) describeGroupCopy(v VolumeSet) VolumeSet {
	if !isGroupVolume(v.Service) {
		return v
	}
	v.GroupVolume = GroupVolumePath(v.Service)
	for _, u := range s.volumeIndex.users[v.Service] {
		if v.Shared = v.Shared || u.Shared; u.service != nil && v.Index >= 0 {
			v.Users = append(v.Users, u.service.id)
		}
	}
	if sv := s.services[v.Service]; sv != nil {
		if v.PerNode = sv.volume.PerNode; v.State == Waiting && sv.whyUnusable(v.record) == "" {
			v.State = InUse
		}
	}
	return v
}

// requestedVolumes returns the volumes that a request names. A service stands for the persistent volumes of one
// instance and for the tracked volumes on its node. It returns nil if there are no tracked ones, nor any companions.
func (s *Scheduler) requestedVolumes(r MoveRequest) ([]volumeRef, error) {
	sv := s.services[r.Service]
	if sv == nil || sv.App == nil || sv.volume == nil && len(sv.trackedVolumes()) == 0 {
		return nil, nil
	}
	var refs []volumeRef
	var host string
	if sv.App.IsResident() {
		index, err := s.IndexOf(sv.id, r.Index)
		if refs = append(refs, volumeRef{sv, index}); err != nil || !r.coversService() || refs[0].instance() == nil {
			return refs, err
		}
		host = refs[0].instance().Host
	} else if r.Index != nil {
		indexed := sv
		if sv.definitionBeforeStop().IsGlobal() { // the instance of a lost node no longer exists
			indexed = slices.MinFunc(sv.trackedVolumes(), func(a, b *Service) int { return cmp.Compare(a.id, b.id) })
		}
		if len(indexed.placed.atIndex[*r.Index]) == 0 {
			return nil, invalid("/index", "%s has no instance %d", indexed.id, *r.Index)
		}
		host = indexed.placed.atIndex[*r.Index][0].Host
	}
	for _, m := range sv.groupMounts() {
		v := s.volumeIndex.tracked[GroupVolumeID(path.Dir(sv.id), m.Name)]
		if v == nil || r.Kind == protection.Restore && (!m.Writable || r.Scheduled && !v.hasBackups()) ||
			r.Kind == protection.Relocation && sv.App.IsResident() && v.onlyCopy() == nil {
			continue
		}
		all := v.sortedInstances()
		if len(all) > 1 && host == "" {
			return nil, invalid("/index", "%s has data on several nodes: choose one with --node or --index", sv.id)
		}
		for _, i := range all {
			if i.Host == host || len(all) == 1 && (host == "" || v.volume.Shared) {
				refs = append(refs, volumeRef{v, i.Index})
			}
		}
	}
	switch {
	case len(refs) == 0:
		return nil, invalid("/service", "%s has no volume with data for a %s: see `muster volume show %[1]s`", sv.id,
			r.Kind)
	case len(refs) > 1 && !r.coversService():
		return nil, invalid("/service", "%s has several group volumes: name one, such as %s", sv.id, refs[0].sv.id)
	}
	return refs, nil
}

// coversService reports whether a request applies to all volumes of a service. One backup or copy has only one.
func (r MoveRequest) coversService() bool {
	return r.Kind == protection.Relocation || r.Kind == protection.Recovery || r.Scheduled
}

// AffectedVolumes returns the volumes that a recovery may replace or move.
func (s *Scheduler) AffectedVolumes(r MoveRequest) ([]VolumeSet, error) {
	refs, err := s.requestedVolumes(r)
	if refs == nil && err == nil {
		current, err := s.CurrentVolumes(r.Service, r.Index)
		return []VolumeSet{current}, err
	}
	var all []VolumeSet
	for _, v := range withCompanions(refs...) {
		if err == nil && v.instance() != nil {
			all = append(all, volumeSetOf(v.instance()))
		}
	}
	return all, err
}

// plannedMove is a move that has been found possible.
type plannedMove struct {
	volumeRef
	request MoveRequest
	target  placement.Node
}

// startTogether is StartMove for the requested volumes and their companions. It returns the move of the first.
func (s *Scheduler) startTogether(
	now time.Time, r MoveRequest, requested []volumeRef, machines []placement.Machine,
) (protection.Move, error) {
	s.refreshAgents()
	all := withCompanions(slices.Clone(requested)...)
	for _, v := range all {
		if err := cmp.Or(r.authorize(v.sv.id), s.checkMovable(v)); err != nil {
			return protection.Move{}, err
		}
	}
	for _, v := range all {
		if m := v.sv.activeMove(v.index); m != nil {
			return v.sv.joinMove(m, r.forVolume(v, slices.Contains(requested, v)))
		}
	}
	if m, handled, err := s.relocateAll(now, r, all); handled {
		return m, err
	}
	var failure error
	for _, r.Agent = range s.candidateAgents(r, all, machines) {
		plans, err := s.planTogether(now, r, all, len(requested), machines)
		if err == nil {
			return s.createTogether(now, plans), nil
		}
		failure = cmp.Or(failure, err)
	}
	return protection.Move{}, failure
}

func (s *Scheduler) createTogether(now time.Time, plans []plannedMove) protection.Move {
	var first *protection.Move
	for _, p := range plans {
		m := s.mover.create(now, p.sv, p.index, p.request, p.target)
		if first = cmp.Or(first, m); len(plans) > 1 {
			m.Together = first.ID
			s.mover.store(m)
		}
	}
	s.Tick(now)
	return plans[0].sv.copyOf(first)
}

func (r MoveRequest) authorize(id string) error {
	if r.Authorize == nil {
		return nil
	}
	return r.Authorize(id)
}

// checkMovable returns an error if a task that the scheduler would not stop can mount a volume, or its node is too old.
func (s *Scheduler) checkMovable(v volumeRef) error {
	if v.sv.volume == nil {
		return nil
	}
	if i := v.instance(); i != nil && i.Provisional && !i.AgentMissing && !s.policy.AgentSupports(i.Agent, gate.V6) {
		return invalid("/service", "%s is on %s, which runs an earlier release: upgrade it", v.sv.id, i.Host)
	}
	for parent := v.sv.volume.Name; parent != "."; {
		parent = path.Dir(parent)
		if users := s.volumeIndex.users[GroupVolumeID(v.sv.volume.Group, parent)]; len(users) > 0 {
			return invalid("/service", "%s mounts the directory that contains %s: mount single volumes there instead",
				users[0].app.ID, v.sv.id)
		}
	}
	return nil
}

// relocateAll applies relocateByRequest to a recovery.
func (s *Scheduler) relocateAll(
	now time.Time, r MoveRequest, all []volumeRef,
) (out protection.Move, handled bool, _ error) {
	for _, v := range all {
		if r.Kind != protection.Recovery || v.sv.volume == nil || v.instance() == nil {
			continue
		}
		m, applies, err := s.relocateByRequest(now, v.sv, v.instance(), r.Agent)
		if err != nil {
			return out, true, err
		}
		if applies {
			out, handled = v.sv.copyOf(m), true
		}
	}
	if handled {
		s.Tick(now)
	}
	return out, handled, nil
}

// forVolume returns the part of a request that applies to one volume. A companion only moves.
func (r MoveRequest) forVolume(v volumeRef, requested bool) MoveRequest {
	i, unavailable := v.instance(), append(slices.Clip(r.AllUnavailable), r.Unavailable)
	if r.Service, r.Index, r.Unavailable = v.sv.id, &v.index, ""; i != nil && slices.Contains(unavailable, i.ID()) {
		r.Unavailable = i.ID()
	}
	switch down := i != nil && (i.Lost || r.Unavailable != ""); {
	case r.Kind == protection.Recovery && down:
	case r.Kind == protection.Recovery, !requested:
		return MoveRequest{Kind: protection.Relocation, Service: r.Service, Index: r.Index, Agent: r.Agent}
	case r.Scheduled && v.sv.hasBackups() && r.Archive != v.sv.App.Backup.To:
		r.Archive, r.Secret = v.sv.App.Backup.To, v.sv.App.Backup.Secret
	}
	return r
}

// candidateAgents returns the possible targets, best first. "" leaves the choice to the only move.
func (s *Scheduler) candidateAgents(r MoveRequest, all []volumeRef, machines []placement.Machine) []string {
	if r.Agent != "" || len(all) == 1 || all[0].sv.App.IsGlobal() {
		return []string{r.Agent}
	}
	own, down, weight := cmp.Or(all[0].instance(), &Instance{}).Agent, s.downMatcher(), map[string]int{}
	for _, v := range all {
		i := v.instance()
		if i == nil {
			continue
		}
		if !down(i) && !slices.Contains(r.AllUnavailable, i.ID()) {
			weight[i.Agent] += len(all) + 1
		}
		if newest, found := v.sv.newestCopy(i); found && (r.Kind != protection.Relocation || newest.State == Standby) {
			weight[newest.Agent]++
		}
	}
	machines = slices.DeleteFunc(slices.Clone(machines), func(m placement.Machine) bool {
		return m.Node().Agent == own && (r.Kind == protection.Relocation || weight[own] == 0)
	})
	slices.SortStableFunc(machines, func(a, b placement.Machine) int {
		return cmp.Or(compareBool(a.UnavailableReason() != "", b.UnavailableReason() != ""),
			weight[b.Node().Agent]-weight[a.Node().Agent], cmp.Compare(b.FreeCPUs(), a.FreeCPUs()))
	})
	var agents []string
	for _, m := range machines {
		agents = append(agents, m.Node().Agent)
	}
	if agents == nil {
		return []string{""}
	}
	return agents
}

// planTogether plans the moves that bring all volumes to r.Agent. The first of them are the requested ones. It leaves
// out a lost companion, unless it can be recovered too: the users that need it then wait for it.
func (s *Scheduler) planTogether(
	now time.Time, r MoveRequest, all []volumeRef, requested int, machines []placement.Machine,
) (plans []plannedMove, _ error) {
	plan := func(v volumeRef, r MoveRequest) error {
		_, r, err := s.checkMove(r)
		var target placement.Node
		if err == nil {
			r, target, err = s.planMove(now, v.sv, v.index, r, machines)
		}
		if err == nil {
			plans = append(plans, plannedMove{v, r, target})
		}
		return err
	}
	down, isRequest := s.downMatcher(), false
	for n, v := range all {
		part, i := r.forVolume(v, n < requested), v.instance()
		switch {
		case part.Kind == protection.Recovery:
			if _, possible := s.backups.recoveryRequest(v.sv, i); !possible {
				continue
			}
		case part.Kind == protection.Relocation && i != nil &&
			(i.Agent == r.Agent || v.sv.App.IsGlobal() && part.Kind != r.Kind):
			continue
		case part.Kind != r.Kind && (i == nil || down(i) || r.Agent == ""):
			continue
		}
		if err := plan(v, part); err != nil {
			return nil, err
		}
		isRequest = isRequest || part.Kind == r.Kind
	}
	if !isRequest { // nothing is left to do, and the first volume's error says why
		first := r.forVolume(all[0], true)
		first.Kind, plans = r.Kind, nil
		return nil, cmp.Or(plan(all[0], first), error(&StateError{"no volume needs a " + r.Kind}))
	}
	return plans, nil
}

// together returns the active moves that were started with m, including m itself.
func (s *state) together(m *protection.Move) (all []*protection.Move) {
	if m.Together == "" {
		return []*protection.Move{m}
	}
	for _, id := range slices.Sorted(maps.Keys(s.moving)) {
		for _, other := range s.moving[id].moves {
			if other == m || other.Together == m.Together && other.Active() {
				all = append(all, other)
			}
		}
	}
	return all
}

func (s *state) allHaveReached(m *protection.Move, phase string) bool {
	return !slices.ContainsFunc(s.together(m), func(other *protection.Move) bool { return !other.HasReached(phase) })
}

// requestStop stops the users of a ready move and of its companions, if all of them may stop.
func (mv *mover) requestStop(now time.Time, m *protection.Move) {
	all, waiting := mv.together(m), ""
	for _, other := range all {
		sv := mv.services[other.Service]
		switch {
		case waiting != "":
		case !other.HasReached(protection.Ready):
			waiting = fmt.Sprintf("%s is still being copied", other.Service)
		case other.Phase == protection.Ready:
			waiting = mv.obstacleToStop(now, sv, other, sv.residentAt(other.Index))
		}
	}
	all = slices.DeleteFunc(all, func(other *protection.Move) bool { return other.Phase != protection.Ready })
	for _, other := range all {
		if other.Waiting = waiting; waiting != "" {
			continue
		}
		// A revert can be canceled, and Stopped dates the retained data.
		if other.Phase = protection.Stopping; !other.Reverting {
			other.Stopped = now
		}
		mv.store(other)
	}
	if waiting == "" {
		mv.stop(now, mv.services[m.Service], m, mv.services[m.Service].residentAt(m.Index))
	}
}

// seal records that a move may switch, and switches all that were started with it if they may too.
func (mv *mover) seal(now time.Time, m *protection.Move) {
	if m.Together != "" && m.Phase != protection.Sealed {
		m.Phase = protection.Sealed
		mv.store(m)
	}
	if m.Together != "" && !mv.allHaveReached(m, protection.Sealed) {
		return
	}
	for _, other := range mv.together(m) {
		sv := mv.services[other.Service]
		switch i := sv.residentAt(other.Index); {
		case i == nil, i.Lost:
			mv.switchVolumes(now, sv, other, nil)
		case other.SourceDown && i.ID() == other.Source:
			mv.leaveBehind(now, sv, other, i)
		default:
			mv.switchVolumes(now, sv, other, i)
		}
	}
}

// retreatTogether lets the users run again while a move that has gone back catches up with its companions.
func (mv *mover) retreatTogether(m *protection.Move) {
	for _, other := range mv.together(m) {
		switch {
		case other == m || !other.HasReached(protection.Stopping) || m.HasReached(protection.Stopping):
		case other.CopiesInstance():
			mv.retry(other, protection.Copying)
		default:
			mv.retry(other, protection.Ready)
		}
	}
}

// failTogether ends the companions of a move that has just ended without a switch.
func (mv *mover) failTogether(now time.Time, m *protection.Move, why string) {
	for _, other := range mv.together(m) {
		if other != m && other.Active() {
			mv.fail(now, other, why)
		}
	}
}

// MovesWith returns the IDs of the services and volumes whose moves were started together with a move.
func (s *Scheduler) MovesWith(m protection.Move) []string {
	ids := []string{m.Service}
	for _, other := range s.Moves() {
		if m.Together != "" && other.Together == m.Together && other.ID != m.ID {
			ids = append(ids, other.Service)
		}
	}
	return ids
}

// revertedWith returns the moves that a revert has to undo, so that no volume is separated from its companions.
func (s *Scheduler) revertedWith(sv *Service, m *protection.Move) ([]*protection.Move, error) {
	all := []*protection.Move{m}
	for _, id := range slices.Sorted(maps.Keys(s.moving)) {
		for _, other := range s.moving[id].moves {
			if other != m && m.Together != "" && other.Together == m.Together && other.Secondary != nil {
				all = append(all, other)
			}
		}
	}
	for _, v := range sv.companions(m.Index) {
		reverted := func(o *protection.Move) bool { return o.Service == v.sv.id && o.Index == v.index }
		if m.Secondary != nil && v.instance().Host != m.Secondary.Host && !slices.ContainsFunc(all, reverted) {
			return nil, invalid("/service", "%s has to run with %s, which has no previous volumes on %s: use "+
				"`muster service move %[1]s --to %[3]s`", sv.id, v.sv.id, m.Secondary.Host)
		}
	}
	return all, nil
}

// JobVolumeUsers returns the definitions of the jobs that mount group volumes.
func (s *Scheduler) JobVolumeUsers() placement.Workloads {
	all := placement.Workloads{}
	jobs, _ := s.policy.GroupVolumes.JobsSince(0)
	for _, j := range jobs {
		all[j.App.ID] = append(all[j.App.ID], j.App)
	}
	return all
}

// GroupVolumeOf returns the group and the name of a volume that is tracked or has users. The name is "" for any other
// ID.
func (s *Scheduler) GroupVolumeOf(id string) (group, name string) {
	if sv := s.volumeIndex.tracked[id]; sv != nil {
		return sv.volume.Group, sv.volume.Name
	}
	if users := s.volumeIndex.users[id]; len(users) > 0 {
		return users[0].group, users[0].Name
	}
	return "", ""
}
