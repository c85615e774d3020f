package storage

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"time"

	"muster/node/frameworks/definition"
	"muster/node/frameworks/placement"
	"muster/node/frameworks/storage/protection"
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
	withSet     bool      // see recoversWithSet

	WithinQuota bool // the caller may not pile up retained volumes beyond the quota of the service's group

	Parts        []RestorePart // replaces Service, Index, Archive, Secret and Copy; see RestoreSet and PlanAttachment
	wholeService bool          // a Restore names all volumes of the service

	AllUnavailable []string              // like Unavailable, for each of AffectedVolumes
	Authorize      func(id string) error // checks each service and group volume that has to move; may be nil
}

// IndexOf returns the instance index that a request refers to. If index is nil, the service must not have several.
func (cat *Catalog) IndexOf(service string, index *int) (int, error) {
	vol := cat.volumes[service]
	switch {
	case vol == nil || vol.latest() == nil:
		return 0, fmt.Errorf("service '%s' %w", service, definition.ErrUnknown)
	case !vol.latest().IsResident():
		return 0, invalid("/service", "%s has no persistent volumes", service)
	case index == nil && vol.latest().IsGlobal() && (vol.indexCount() > 1 || vol.hasAwaitedCopies()):
		return 0, invalid("/index", "%s has the mode global: choose an instance with --node or --index", service)
	case index == nil && vol.indexCount() > 1:
		return 0, invalid("/index", "%s has %d instances: choose one with --index", service, vol.indexCount())
	case index == nil:
		for _, live := range vol.liveCopies() {
			if !live.isSpare() {
				return live.Index, nil
			}
		}
		return 0, nil
	}
	if limit := vol.highestIndex(vol.indexCount()-1) + 1; *index < 0 || *index > limit {
		return 0, invalid("/index", "%d is not between 0 and %d", *index, limit)
	}
	return *index, nil
}

// VolumesAt returns the volumes of an instance that has been started.
func (cat *Catalog) VolumesAt(service string, index *int) (VolumeSet, error) {
	n, err := cat.IndexOf(service, index)
	if err != nil {
		return VolumeSet{}, err
	}
	live := cat.volumes[service].liveAt(n)
	if live == nil || live.IsProvisional() {
		return VolumeSet{}, invalid("/index", "instance %d of %s has not started yet, so it has no data", n, service)
	}
	if live.IsLost() {
		return VolumeSet{}, invalid("/index", "%s", cat.volumes[service].describeLoss(live))
	}
	if why := cat.volumes[service].doubtAbout(n); why != "" {
		return VolumeSet{}, &definition.StateError{Message: why}
	}
	v := volumeSetOf(live)
	v.HasGroupBackups = slices.ContainsFunc(cat.volumes[service].trackedVolumes(), (*Volume).hasBackups)
	return v, nil
}

// CurrentVolumes returns the volumes of an instance in any state, or the zero value if it has none.
func (cat *Catalog) CurrentVolumes(service string, index *int) (VolumeSet, error) {
	n, err := cat.IndexOf(service, index)
	if err != nil || cat.volumes[service].liveAt(n) == nil {
		return VolumeSet{}, err
	}
	return volumeSetOf(cat.volumes[service].liveAt(n)), nil
}

// StartMove starts a move. If the same one is in progress, it returns that instead.
func (cat *Catalog) StartMove(now time.Time, r MoveRequest, machines []placement.Machine) (Move, error) {
	cat.scheduler.Settle(now)
	if err := cat.checkGroupVolumesMove(r); err != nil {
		return Move{}, err
	}
	if err := cat.checkRecorded(r.Service); err != nil {
		return Move{}, err
	}
	if requested, err := cat.requestedVolumes(r); err != nil {
		return Move{}, err
	} else if requested != nil {
		return cat.startTogether(now, r, requested, machines)
	}
	index, r, err := cat.checkMove(r)
	if err != nil {
		return Move{}, err
	}
	if len(r.AllUnavailable) > 0 {
		r.Unavailable = r.AllUnavailable[0]
	}
	vol := cat.volumes[r.Service]
	if m := vol.activeMove(index); m != nil {
		return vol.joinMove(m, r)
	}
	r, target, err := cat.planMove(now, vol, index, r, machines)
	if err != nil {
		return Move{}, err
	}
	return cat.createTogether(now, []plannedMove{{volumeRef{vol, index}, r, target}}), nil
}

// checkMove returns the index of a valid request, and the request with the target that a global service requires.
func (cat *Catalog) checkMove(r MoveRequest) (int, MoveRequest, error) {
	index, err := cat.IndexOf(r.Service, r.Index)
	if err != nil {
		return 0, r, err
	}
	vol := cat.volumes[r.Service]
	// The move of a group volume waits until its node has confirmed it.
	if live := vol.liveAt(index); r.Kind == Relocation && (vol.group == nil || live == nil || !live.IsProvisional()) {
		_, err = cat.VolumesAt(r.Service, &index)
	} else if why := vol.doubtAbout(index); why != "" && r.Kind == Relocation {
		err = &definition.StateError{Message: why}
	}
	switch {
	case err != nil:
	case vol.active() == nil || !vol.active().IsResident() || vol.isQuarantined():
		err = invalid("/service", "%s has not been deployed yet: see `muster service show %[1]s`", vol.id)
	case vol.latest().IsGlobal():
		r.Agent, err = cat.mover.restoreAgent(vol, index, r)
	}
	if err == nil && vol.activeMove(index) == nil && vol.owner != nil && vol.owner.BlocksMove(index) {
		err = invalid("/service", "%s has canaries: promote or roll back the update first", vol.id)
	}
	return index, r, err
}

// joinMove returns an active move if a request asks for the same.
func (vol *Volume) joinMove(m *Move, r MoveRequest) (Move, error) {
	sameData := m.Kind == r.Kind && m.Archive == r.Archive && m.Upload == r.Upload
	if r.Kind == Attachment {
		sameData = m.Reads(r.Copy)
	}
	if m.Reverting || !sameData || (r.Agent != "" && r.Agent != m.Agent) {
		return Move{}, inProgress(m)
	}
	return vol.snapshotOf(m), nil
}

// planMove chooses the data and the target of a move.
func (cat *Catalog) planMove(
	now time.Time, vol *Volume, index int, r MoveRequest, machines []placement.Machine,
) (_ MoveRequest, target placement.Node, err error) {
	switch r.Kind {
	case Recovery:
		r, err = cat.chooseRecovery(vol, index, r)
	case Attachment:
		r, err = cat.chooseAttachment(vol, index, r, machines)
	}
	if err != nil {
		return r, target, err
	}
	if r.from.record != nil {
		target, err = cat.mover.chooseTargetForCopy(now, vol, index, r, machines)
	} else {
		target, err = cat.mover.chooseTarget(now, vol, index, r, machines)
	}
	if err != nil && vol.group == nil {
		if r.sizePercent, target = vol.fitBesideInstance(now, index, r, machines); r.sizePercent > 0 {
			err = nil
		}
	}
	if inPlace := err == nil && target.Agent == r.from.Agent; r.WithinQuota && !inPlace {
		err = cmp.Or(vol.checkRetainedQuota(index), err)
	}
	return r, target, err
}

// create stores a new move. It replaces the finished ones of its index that neither have nor link a retained copy.
func (mv *mover) create(now time.Time, vol *Volume, index int, r MoveRequest, target placement.Node) *Move {
	for _, old := range vol.moves {
		if old.Index == index && old.Secondary == nil && !vol.linksRetainedCopy(old) {
			mv.remove(vol, old)
		}
	}
	m := &Move{
		ID: mv.driver.UUID(), Service: vol.id, Index: index, Kind: r.Kind, Phase: Reserving, Started: now,
		Agent: target.Agent, Host: target.Host, Archive: r.Archive, Secret: r.Secret, Upload: r.Upload,
		KeySecret: r.KeySecret,
	}
	if n := len(vol.moves); n > 0 && !now.After(vol.moves[n-1].Started) { // the order decides which one Revert undoes
		m.Started = vol.moves[n-1].Started.Add(time.Millisecond)
	}
	if live := vol.liveAt(index); live != nil {
		m.Source, m.FromHost = live.ID(), live.Host
	}
	if r.from.record != nil {
		readFrom(m, r, vol.liveAt(index))
	}
	m.SizePercent = r.sizePercent
	mv.add(vol, m)
	mv.store(m)
	mv.driver.Revive()
	return m
}

func inProgress(m *Move) error {
	return invalid("/service", "a %s of instance %d of %s is in progress: wait for it, or cancel it with "+
		"`muster service move %[3]s --index %[2]d --cancel`", m.Kind, m.Index, m.Service)
}

func (vol *Volume) activeMove(index int) *Move {
	if at := slices.IndexFunc(vol.moves, func(m *Move) bool { return m.Index == index && m.Active() }); at >= 0 {
		return vol.moves[at]
	}
	return nil
}

// MoveByID returns a move.
func (cat *Catalog) MoveByID(id string) (Move, error) {
	vol, m, err := cat.mover.byID(id)
	if err != nil {
		return Move{}, err
	}
	out := vol.snapshotOf(m)
	out.Copier = vol.copierFor(m)
	return out, nil
}

func (mv *mover) byID(id string) (*Volume, *Move, error) {
	vol, m := mv.find(func(m *Move) bool { return m.ID == id })
	if m == nil {
		return nil, nil, fmt.Errorf("move '%s' %w", id, definition.ErrUnknown)
	}
	return vol, m, nil
}

// ErrDiverged means that ConfirmMove has kept the volumes. See VolumeSet.Diverged.
var ErrDiverged = errors.New("the retained volumes may have writes that the live volumes lack")

// ConfirmMove destroys the volumes that a finished move has retained, with their standby copies.
func (cat *Catalog) ConfirmMove(now time.Time, id string) error {
	vol, m, err := cat.mover.byID(id)
	if err != nil {
		return err
	}
	if !m.Active() && m.Secondary != nil && cat.VolumeIsDown(m.Service, m.Index) {
		return invalid("/service", "the node of instance %d of %s is down, so the volumes on %s may be its only copy: "+
			"see `muster volume show %[2]s`", m.Index, m.Service, m.Secondary.Host)
	}
	if !m.Active() && m.Secondary != nil && cat.IsDiverged(m.Secondary.ID()) && !vol.isLastSwitch(m) {
		return ErrDiverged
	}
	return cat.deleteRetained(now, vol, m, true)
}

// VolumeIsDown reports whether the node with an instance's volumes is gone or does not respond.
func (cat *Catalog) VolumeIsDown(service string, index int) bool {
	live := cat.volumes[service].liveAt(index)
	return live != nil && cat.downMatcher()(live)
}

// deleteRetained removes a finished move, with its volumes.
func (cat *Catalog) deleteRetained(now time.Time, vol *Volume, m *Move, withStandbys bool) error {
	if m.Active() {
		return inProgress(m)
	}
	if m.Secondary != nil {
		if _, reader := cat.mover.find(func(o *Move) bool {
			return o.Service == vol.id &&
				o.RestoresCopy()
		}); reader != nil {
			return inProgress(reader)
		}
		if err := vol.checkSettled(m.Index); err != nil {
			return err
		}
		if withStandbys {
			cat.standbys.remove(vol, vol.followersOf(m.Secondary.ID())...)
		}
	}
	cat.mover.remove(vol, m)
	cat.scheduler.Tick(now)
	return nil
}

// checkSettled rejects the deletion of an unused copy while it may be the current one of its index.
func (vol *Volume) checkSettled(index int) error {
	if why := vol.doubtAbout(index); why != "" {
		return &definition.StateError{Message: "the copy may have the current data, because " + why}
	}
	return nil
}

// CancelMove stops a move before its switch. The instance keeps its volumes.
func (cat *Catalog) CancelMove(now time.Time, id string) error {
	vol, m, err := cat.mover.byID(id)
	switch {
	case err != nil:
		return err
	case m.Phase == Switched:
		host := m.Host
		if live := vol.liveAt(m.Index); live != nil { // a later move may have replaced them
			host = live.Host
		}
		return invalid("/service", "instance %d of %s already uses its new volumes on %s: to go back, "+
			"see `muster volume show %[2]s`", m.Index, m.Service, host)
	case m.Reverting:
		cat.mover.fail(now, m, "")
	case m.RestoresCopy(): // the record keeps an automatic recovery from choosing the same copy again
		cat.mover.fail(now, m, "it was canceled")
	default:
		all := cat.together(m)
		for _, m := range all {
			m.Together = ""
		}
		for _, m := range all {
			cat.mover.remove(cat.volumes[m.Service], m)
		}
	}
	cat.scheduler.Tick(now)
	return nil
}

// RevertMove returns an instance to the volumes that a finished move has retained. Its current volumes are retained in
// their place, so nothing is destroyed.
func (cat *Catalog) RevertMove(now time.Time, id string, machines []placement.Machine) error {
	cat.scheduler.Settle(now)
	vol, m, err := cat.mover.byID(id)
	if err != nil || m.Reverting {
		return err
	}
	all, err := cat.revertedWith(vol, m)
	for _, m := range all {
		vol := cat.volumes[m.Service]
		err = cmp.Or(err, cat.checkRevert(vol, m, machines), checkRevertsWriteSet(vol, m, all))
	}
	if err != nil {
		return err
	}
	for _, m := range all {
		m.Secondary.Agent = cat.currentAgent(m.Secondary)
		m.BeginRevert()
		cat.mover.store(m)
	}
	cat.scheduler.Tick(now)
	return nil
}

func (cat *Catalog) checkRevert(vol *Volume, m *Move, machines []placement.Machine) error {
	if other := vol.activeMove(m.Index); other != nil {
		return inProgress(other)
	}
	if m.Secondary == nil || vol.latest() == nil || vol.active() == nil {
		return invalid("/service", "instance %d of %s has no retained volumes to go back to", m.Index, m.Service)
	}
	if live := vol.liveWithID(m.Successor); live != nil && live.Index != m.Index && !live.isSpare() {
		return invalid("/service", "the moved volumes now belong to instance %d of %s, so a revert would replace other "+
			"data: first give them back to instance %d with `muster volume recover`", live.Index, m.Service, m.Index)
	}
	if err := cat.mover.checkUnread(m.Secondary.ID()); err != nil {
		return err
	}
	agent, why := cat.currentAgent(m.Secondary), "it is unreachable"
	if holder, found := machineOf(machines, agent); found {
		why = vol.obstacleToStart(m.Index, m.Secondary.ID(), holder)
	}
	if why != "" {
		return invalid("/service", "instance %d of %s cannot go back to %s: %s", m.Index, m.Service, m.Secondary.Host, why)
	}
	return nil
}

// ErrObsolete means that the move has changed since the worker began the reported work.
var ErrObsolete = errors.New("the move has changed in the meantime")

// ReportMove applies a report of the worker.
func (cat *Catalog) ReportMove(now time.Time, r MoveReport) error {
	cat.scheduler.Settle(now)
	vol, m, err := cat.mover.byID(r.ID)
	if err != nil || !m.Expects(r) {
		return ErrObsolete
	}
	if r.Outcome == FailedPermanently && cat.mover.awaitsSettings(now, vol, m) {
		r.Outcome = Interrupted
	}
	if r.Outcome == Damaged {
		r.Error = cat.recordDamage(now, vol, m, r.Error)
	}
	obstructed := r.Outcome == Finalized && cat.mover.obstacleOnTarget(vol, m, vol.liveAt(m.Index)) != ""
	cat.mover.applyStep(now, vol, m, m.Record(r, obstructed))
	cat.scheduler.Tick(now)
	return nil
}
