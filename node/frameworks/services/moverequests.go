package services

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"time"

	"muster/node/frameworks/placement"
	"muster/node/frameworks/services/instance"
	"muster/node/frameworks/services/protection"
)

// MoveRequest asks for a move or a restore.
type MoveRequest struct {
	Kind    string // any but Revert
	Service string
	Index   *int   // may be nil if the service has at most one instance
	Agent   string // the target; "" lets the scheduler choose
	Archive string // see Move
	Secret  string
	Upload  string

	KeySecret string // see Move
	OnDamage  protection.DamagePolicy

	Copy        string    // the instance ID of the volumes for an Attachment
	Unavailable string    // the instance's ID, if its node has failed to confirm that it has the volumes
	from        VolumeSet // the copy that the scheduler has chosen
	sizePercent int       // see Move

	WithinQuota bool // the caller may not pile up retained volumes beyond the quota of the service's group

	Parts        []RestorePart // replaces Service, Index, Archive, Secret and Copy; see RestoreSet and PlanAttachment
	wholeService bool          // a Restore names all volumes of the service

	AllUnavailable []string              // like Unavailable, for each of AffectedVolumes
	Authorize      func(id string) error // checks each service and group volume that has to move; may be nil
}

// IndexOf returns the instance index that a request refers to. If index is nil, the service must not have several.
func (s *Scheduler) IndexOf(service string, index *int) (int, error) {
	sv := s.services[service]
	switch {
	case sv == nil || sv.App == nil:
		return 0, fmt.Errorf("service '%s' %w", service, ErrUnknown)
	case !sv.App.IsResident():
		return 0, invalid("/service", "%s has no persistent volumes", service)
	case index == nil && sv.App.IsGlobal() && (sv.App.Instances > 1 || len(sv.predecessors()) > 0):
		return 0, invalid("/index", "%s has the mode global: choose an instance with --node or --index", service)
	case index == nil && sv.App.Instances > 1:
		return 0, invalid("/index", "%s has %d instances: choose one with --index", service, sv.App.Instances)
	case index == nil:
		for _, i := range sv.sortedInstances() {
			if i.Resident() && !i.Spare {
				return i.Index, nil
			}
		}
		return 0, nil
	}
	if limit := sv.highestIndex(sv.App.Instances-1) + 1; *index < 0 || *index > limit {
		return 0, invalid("/index", "%d is not between 0 and %d", *index, limit)
	}
	return *index, nil
}

// VolumesAt returns the volumes of an instance that has been started.
func (s *Scheduler) VolumesAt(service string, index *int) (VolumeSet, error) {
	n, err := s.IndexOf(service, index)
	if err != nil {
		return VolumeSet{}, err
	}
	i := s.services[service].residentAt(n)
	if i == nil || i.VolumePhase() == instance.Provisional {
		return VolumeSet{}, invalid("/index", "instance %d of %s has not started yet, so it has no data", n, service)
	}
	if i.Lost {
		return VolumeSet{}, invalid("/index", "%s", s.services[service].describeLoss(i))
	}
	if why := s.recoverer.recoveryHold(s.services[service], n); why != "" {
		return VolumeSet{}, &StateError{why}
	}
	v := volumeSetOf(i)
	v.HasGroupBackups = slices.ContainsFunc(s.services[service].trackedVolumes(), (*Service).hasBackups)
	return v, nil
}

// CurrentVolumes returns the volumes of an instance in any state, or the zero value if it has none.
func (s *Scheduler) CurrentVolumes(service string, index *int) (VolumeSet, error) {
	n, err := s.IndexOf(service, index)
	if err != nil || s.services[service].residentAt(n) == nil {
		return VolumeSet{}, err
	}
	return volumeSetOf(s.services[service].residentAt(n)), nil
}

// StartMove starts a move. If the same one is in progress, it returns that instead.
func (s *Scheduler) StartMove(now time.Time, r MoveRequest, machines []placement.Machine) (protection.Move, error) {
	s.settle(now)
	if err := s.checkGroupVolumesMove(r); err != nil {
		return protection.Move{}, err
	}
	if requested, err := s.requestedVolumes(r); err != nil {
		return protection.Move{}, err
	} else if requested != nil {
		return s.startTogether(now, r, requested, machines)
	}
	index, r, err := s.checkMove(r)
	if err != nil {
		return protection.Move{}, err
	}
	if len(r.AllUnavailable) > 0 {
		r.Unavailable = r.AllUnavailable[0]
	}
	sv := s.services[r.Service]
	if m := sv.activeMove(index); m != nil {
		return sv.joinMove(m, r)
	}
	r, target, err := s.planMove(now, sv, index, r, machines)
	if err != nil {
		return protection.Move{}, err
	}
	return s.createTogether(now, []plannedMove{{volumeRef{sv, index}, r, target}}), nil
}

// checkMove returns the index of a valid request, and the request with the target that a global service requires.
func (s *Scheduler) checkMove(r MoveRequest) (int, MoveRequest, error) {
	index, err := s.IndexOf(r.Service, r.Index)
	if err != nil {
		return 0, r, err
	}
	sv := s.services[r.Service]
	// The move of a group volume waits until its node has confirmed it.
	if i := sv.residentAt(index); r.Kind == protection.Relocation && (sv.volume == nil || i == nil || !i.Provisional) {
		_, err = s.VolumesAt(r.Service, &index)
	} else if why := s.recoverer.recoveryHold(sv, index); why != "" && r.Kind == protection.Relocation {
		err = &StateError{why}
	}
	switch {
	case err != nil:
	case sv.Active == nil || !sv.Active.IsResident() || sv.problem != "":
		err = invalid("/service", "%s has not been deployed yet: see `muster service show %[1]s`", sv.id)
	case sv.App.IsGlobal():
		r.Agent, err = s.mover.restoreAgent(sv, index, r)
	}
	if err == nil && sv.activeMove(index) == nil && sv.canariesBlockMoves(sv.residentAt(index)) {
		err = invalid("/service", "%s has canaries: promote or roll back the update first", sv.id)
	}
	return index, r, err
}

// joinMove returns an active move if a request asks for the same.
func (sv *Service) joinMove(m *protection.Move, r MoveRequest) (protection.Move, error) {
	sameData := m.Kind == r.Kind && m.Archive == r.Archive && m.Upload == r.Upload
	if r.Kind == protection.Attachment {
		sameData = m.Reads(r.Copy)
	}
	if m.Reverting || !sameData || r.Agent != "" && r.Agent != m.Agent {
		return protection.Move{}, inProgress(m)
	}
	return sv.copyOf(m), nil
}

// planMove chooses the data and the target of a move.
func (s *Scheduler) planMove(
	now time.Time, sv *Service, index int, r MoveRequest, machines []placement.Machine,
) (_ MoveRequest, target placement.Node, err error) {
	switch r.Kind {
	case protection.Recovery:
		r, err = s.chooseRecovery(sv, index, r)
	case protection.Attachment:
		r, err = s.chooseAttachment(sv, index, r, machines)
	}
	if err != nil {
		return r, target, err
	}
	if r.from.record != nil {
		target, err = s.mover.chooseTargetForCopy(now, sv, index, r, machines)
	} else {
		target, err = s.mover.chooseTarget(now, sv, index, r, machines)
	}
	if err != nil && sv.volume == nil {
		if r.sizePercent, target = sv.fitBesideInstance(now, index, r, machines); r.sizePercent > 0 {
			err = nil
		}
	}
	if inPlace := err == nil && target.Agent == r.from.Agent; r.WithinQuota && !inPlace {
		err = cmp.Or(s.quotas.checkRetainedQuota(sv, index), err)
	}
	return r, target, err
}

// canariesBlockMoves reports whether an update must finish before a move can start. A rollout can take days, so it
// allows restores, and keeps each restored instance on its version. Other updates allow only the restore of a lost
// instance that ran the stable version. i may be nil.
func (sv *Service) canariesBlockMoves(i *Instance) bool {
	return sv.inCanary() && !sv.inRollout() && (i == nil || !i.Lost || sv.isCanary(i))
}

// create stores a new move, which replaces the finished ones of its index that have retained nothing.
func (mv *mover) create(now time.Time, sv *Service, index int, r MoveRequest, target placement.Node) *protection.Move {
	for _, old := range sv.moves {
		if old.Index == index && old.Secondary == nil {
			mv.remove(sv, old)
		}
	}
	m := &protection.Move{
		ID: mv.driver.UUID(), Service: sv.id, Index: index, Kind: r.Kind, Phase: protection.Reserving, Started: now,
		Agent: target.Agent, Host: target.Host, Archive: r.Archive, Secret: r.Secret, Upload: r.Upload,
		KeySecret: r.KeySecret,
	}
	if n := len(sv.moves); n > 0 && !now.After(sv.moves[n-1].Started) { // the order decides which one Revert undoes
		m.Started = sv.moves[n-1].Started.Add(time.Millisecond)
	}
	if i := sv.residentAt(index); i != nil {
		m.Source, m.FromHost = i.ID(), i.Host
	}
	if r.from.record != nil {
		readFrom(m, r, sv.residentAt(index))
	}
	m.SizePercent = r.sizePercent
	mv.add(sv, m)
	mv.store(m)
	mv.driver.Revive()
	return m
}

func inProgress(m *protection.Move) error {
	return invalid("/service", "a %s of instance %d of %s is in progress: wait for it, or cancel it with "+
		"`muster service move %[3]s --index %[2]d --cancel`", m.Kind, m.Index, m.Service)
}

func (sv *Service) activeMove(index int) *protection.Move {
	if at := slices.IndexFunc(sv.moves, func(m *protection.Move) bool { return m.Index == index && m.Active() }); at >= 0 {
		return sv.moves[at]
	}
	return nil
}

// chooseTarget returns the requested node if it is suitable. Without a request, a restore prefers the instance's node.
// The choice among other nodes is by targetRank.
func (mv *mover) chooseTarget(
	now time.Time, sv *Service, index int, r MoveRequest, machines []placement.Machine,
) (best placement.Node, err error) {
	own := cmp.Or(sv.residentAt(index), &Instance{})
	if r.Kind == protection.Relocation && r.Agent == own.Agent {
		return best, invalid("/to", "instance %d of %s is already on %s", index, sv.id, own.Host)
	}
	elsewhere := sv.moveRequest(index, "-")
	replicas := countReplicas(sv.replicaSet()...)
	var bestRank targetRank
	why, eligible := "no such node runs tasks", false
	leaves := r.Kind == protection.Relocation || r.Unavailable != "" && r.Agent == ""
	var standbys map[string]*protection.Standby
	if r.Kind == protection.Relocation {
		standbys = sv.standbysForMove(sv.residentAt(index))
	}
	for _, m := range machines {
		node, request := m.Node(), elsewhere
		if r.Agent != "" && node.Agent != r.Agent || leaves && node.Agent == own.Agent {
			continue
		}
		if node.Agent == own.Agent {
			request = sv.moveRequest(index, own.Agent)
		}
		problem, standby := m.UnsuitableReason(now, request), standbys[node.Agent]
		if standby != nil && sv.volume == nil {
			problem = m.UnsuitableReasonWith(now, request, standby.Copy.ID())
		}
		rank := targetRank{replicas: replicas[node.Agent], hasStandby: standby != nil, freeCPUs: m.FreeCPUs()}
		switch {
		case problem != "":
			if allowed := m.UnmetConstraint(request) == ""; allowed || !eligible { // prefer a node that could be used
				why, eligible = node.Host+": "+problem, allowed
			}
		case node.Agent == own.Agent:
			return node, nil
		case best.Agent == "" || rank.isBetterThan(bestRank):
			best, bestRank = node, rank
		}
	}
	switch {
	case best.Agent != "":
		return best, nil
	case r.Kind == protection.Restore && sv.volume == nil && own.Resident() && !own.Lost:
		why += ". A restore keeps the current volumes. To make room, lower persistent.size, or wipe another volume"
		if !sv.App.IsGlobal() {
			why += ", or scale the service to 0 and wipe its own"
		}
	case r.Agent == "" && len(machines) < 2:
		why = "there is no other node"
	}
	if slices.ContainsFunc(sv.moves, func(m *protection.Move) bool { return m.Secondary != nil && !m.Active() }) {
		why += ". Retained volumes take space until you delete them: see `muster volume show " + sv.id + "`"
	}
	return best, invalid("/to", "cannot place the new volumes of instance %d of %s: %s", index, sv.id, why)
}

// MoveByID returns a move.
func (s *Scheduler) MoveByID(id string) (protection.Move, error) {
	sv, m, err := s.mover.byID(id)
	if err != nil {
		return protection.Move{}, err
	}
	out := sv.copyOf(m)
	out.Copier = sv.copierFor(m)
	return out, nil
}

func (mv *mover) byID(id string) (*Service, *protection.Move, error) {
	sv, m := mv.find(func(m *protection.Move) bool { return m.ID == id })
	if m == nil {
		return nil, nil, fmt.Errorf("move '%s' %w", id, ErrUnknown)
	}
	return sv, m, nil
}

// ErrDiverged means that ConfirmMove has kept the volumes. See VolumeSet.Diverged.
var ErrDiverged = errors.New("the retained volumes may have writes that the live volumes lack")

// ConfirmMove destroys the volumes that a finished move has retained, with their standby copies.
func (s *Scheduler) ConfirmMove(now time.Time, id string) error {
	sv, m, err := s.mover.byID(id)
	if err != nil {
		return err
	}
	if !m.Active() && m.Secondary != nil && s.VolumeIsDown(m.Service, m.Index) {
		return invalid("/service", "the node of instance %d of %s is down, so the volumes on %s may be its only copy: "+
			"see `muster volume show %[2]s`", m.Index, m.Service, m.Secondary.Host)
	}
	if !m.Active() && m.Secondary != nil && s.IsDiverged(m.Secondary.ID()) && !sv.isLastSwitch(m) {
		return ErrDiverged
	}
	return s.deleteRetained(now, sv, m, true)
}

// VolumeIsDown reports whether the node with an instance's volumes is gone or does not respond.
func (s *Scheduler) VolumeIsDown(service string, index int) bool {
	i := s.services[service].residentAt(index)
	return i != nil && s.downMatcher()(i)
}

// deleteRetained removes a finished move, with its volumes.
func (s *Scheduler) deleteRetained(now time.Time, sv *Service, m *protection.Move, withStandbys bool) error {
	if m.Active() {
		return inProgress(m)
	}
	if m.Secondary != nil {
		if _, reader := s.mover.find(func(o *protection.Move) bool { return o.Service == sv.id && o.RestoresCopy() }); reader != nil {
			return inProgress(reader)
		}
		if withStandbys {
			s.standbys.remove(sv, sv.copies.bySource()[m.Secondary.ID()]...)
		}
	}
	s.mover.remove(sv, m)
	s.Tick(now)
	return nil
}

// CancelMove stops a move before its switch. The instance keeps its volumes.
func (s *Scheduler) CancelMove(now time.Time, id string) error {
	_, m, err := s.mover.byID(id)
	switch {
	case err != nil:
		return err
	case m.Phase == protection.Switched:
		return invalid("/service", "instance %d of %s already uses its new volumes on %s: to go back, "+
			"see `muster volume show %[2]s`", m.Index, m.Service, m.Host)
	case m.Reverting:
		s.mover.fail(now, m, "")
	case m.RestoresCopy(): // the record keeps an automatic recovery from choosing the same copy again
		s.mover.fail(now, m, "it was canceled")
	default:
		all := s.together(m)
		for _, m := range all {
			m.Together = ""
		}
		for _, m := range all {
			s.mover.remove(s.services[m.Service], m)
		}
	}
	s.Tick(now)
	return nil
}

// RevertMove returns an instance to the volumes that a finished move has retained. Its current volumes are retained in
// their place, so nothing is destroyed.
func (s *Scheduler) RevertMove(now time.Time, id string, machines []placement.Machine) error {
	s.settle(now)
	sv, m, err := s.mover.byID(id)
	if err != nil || m.Reverting {
		return err
	}
	all, err := s.revertedWith(sv, m)
	for _, m := range all {
		err = cmp.Or(err, s.checkRevert(s.services[m.Service], m, machines))
	}
	if err != nil {
		return err
	}
	for _, m := range all {
		m.Secondary.Agent = s.currentAgent(m.Secondary)
		m.BeginRevert()
		s.mover.store(m)
	}
	s.Tick(now)
	return nil
}

func (s *Scheduler) checkRevert(sv *Service, m *protection.Move, machines []placement.Machine) error {
	if other := sv.activeMove(m.Index); other != nil {
		return inProgress(other)
	}
	if m.Secondary == nil || sv.App == nil || sv.Active == nil {
		return invalid("/service", "instance %d of %s has no retained volumes to go back to", m.Index, m.Service)
	}
	if i := s.instance(m.Successor); i != nil && i.Index != m.Index && !i.Spare {
		return invalid("/service", "the moved volumes now belong to instance %d of %s, so a revert would replace other "+
			"data: first give them back to instance %d with `muster volume recover`", i.Index, m.Service, m.Index)
	}
	if err := s.mover.checkUnread(m.Secondary.ID()); err != nil {
		return err
	}
	agent, why := s.currentAgent(m.Secondary), "it is unreachable"
	if holder, found := machineOf(machines, agent); found {
		why = sv.obstacleToStart(m.Index, m.Secondary.ID(), holder)
	}
	if why != "" {
		return invalid("/service", "instance %d of %s cannot go back to %s: %s", m.Index, m.Service, m.Secondary.Host, why)
	}
	return nil
}

// ErrObsolete means that the move has changed since the worker began the reported work.
var ErrObsolete = errors.New("the move has changed in the meantime")

// ReportMove applies a report of the worker.
func (s *Scheduler) ReportMove(now time.Time, r protection.MoveReport) error {
	s.settle(now)
	sv, m, err := s.mover.byID(r.ID)
	if err != nil || !m.Expects(r) {
		return ErrObsolete
	}
	if r.Outcome == protection.FailedPermanently && s.mover.awaitsSettings(now, sv, m) {
		r.Outcome = protection.Interrupted
	}
	if r.Outcome == protection.Damaged {
		r.Error = s.recordDamage(now, sv, m, r.Error)
	}
	obstructed := r.Outcome == protection.Finalized && s.mover.obstacleOnTarget(sv, m, sv.residentAt(m.Index)) != ""
	s.mover.applyStep(now, sv, m, m.Record(r, obstructed))
	s.Tick(now)
	return nil
}
