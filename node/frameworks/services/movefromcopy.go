package services

import (
	"cmp"
	"slices"
	"time"

	"muster/node/frameworks/placement"
	"muster/node/frameworks/services/instance"
	"muster/node/frameworks/services/protection"
	"muster/offers/mesos"
)

// A recovery or an attachment is a move whose data comes from an existing copy. The instance starts on that copy if its
// node can run it. Otherwise the copy is transferred, and stays what it was.

// recoveryRequest returns the request for the newest data of an instance's live lineage: a copy, or else its backups.
// There is none if the volumes with a common writer would continue from another instant.
func (bs *backupSchedule) recoveryRequest(sv *Service, i *Instance) (r MoveRequest, possible bool) {
	if bs.checkOneInstant(sv, i, protection.AvoidDamage) != nil {
		return r, false
	}
	return bs.newestData(sv, i, protection.AvoidDamage)
}

// newestData is recoveryRequest without regard to other volumes.
func (bs *backupSchedule) newestData(
	sv *Service, i *Instance, policy protection.DamagePolicy,
) (r MoveRequest, possible bool) {
	v, _ := sv.chooseCopy(i, policy)
	backedUp, known := bs.latestOfLineage(sv, i)
	if v.Damage != "" && policy == protection.AvoidDamage && known && sv.hasBackups() {
		v = VolumeSet{}
	}
	switch protection.ChooseRecovery(v.AsOf, backedUp, sv.hasBackups()) {
	case protection.Recovery:
		return MoveRequest{Kind: protection.Recovery, from: v}, true
	case protection.Restore:
		return MoveRequest{Kind: protection.Restore, Archive: sv.App.Backup.To, Secret: sv.App.Backup.Secret}, true
	}
	return r, false
}

// chooseRecovery completes a user's request for a recovery.
func (s *Scheduler) chooseRecovery(sv *Service, index int, r MoveRequest) (MoveRequest, error) {
	i := sv.residentAt(index)
	switch {
	case i == nil:
		return r, invalid("/index", "instance %d of %s has never had a volume: see `muster volume show %[2]s`", index, sv.id)
	case !i.Lost && r.Unavailable != i.ID():
		return r, invalid("/service", "the volume of instance %d of %s is available on %s. To leave that node with every "+
			"write, run `muster service move %[2]s --index %[1]d --to NODE`. To go back to a copy, see `muster volume show %[2]s`",
			index, sv.id, i.Host)
	}
	if err := s.recoverer.checkNoConflict(sv, index); err != nil {
		return r, err
	}

	// Only the user can choose between a damaged copy and an older one, which may be months old.
	var damage error
	if r.OnDamage == protection.AvoidDamage {
		damage = s.backups.checkUndamaged(sv, i)
	}
	if err := s.backups.checkOneInstant(sv, i, r.OnDamage); err != nil {
		return r, cmp.Or(damage, err)
	}
	chosen, possible := s.backups.newestData(sv, i, r.OnDamage)
	needsLoss := chosen.Kind == protection.Restore && !i.Lost
	switch orphan, found := s.backups.newerOrphan(sv, i); {
	case found:
		return r, invalid("/service", "the newest copy of instance %d of %s is an orphan on %s, from %s: to use it, run %s",
			index, sv.id, orphan.Host, orphan.AsOf.UTC().Format(time.RFC3339), attachCommand(orphan.Instance, index))
	case !possible:
		return r, invalid("/service", "instance %d of %s has neither a complete copy of its current data nor scheduled "+
			"backups: `muster volume show %[2]s` lists any other copies", index, sv.id)
	case damage != nil && (needsLoss || chosen.Kind == protection.Recovery):
		return r, damage
	case needsLoss:
		return r, invalid("/service", "the newest copy of instance %d of %s is a backup: if %s is lost, run "+
			"`muster node gone %[3]s`, and then this command again", index, sv.id, i.Host)
	}
	chosen.Agent, chosen.Unavailable = r.Agent, r.Unavailable
	chosen.OnDamage = r.OnDamage
	return chosen, nil
}

// chooseAttachment completes a user's request for a named copy.
func (s *Scheduler) chooseAttachment(sv *Service, index int, r MoveRequest, machines []placement.Machine) (MoveRequest, error) {
	v, err := s.findCopy(r.Copy, machines)
	switch _, standby := s.standbyByID(r.Copy); {
	case err != nil:
		return r, err
	case v.Service != sv.id || v.Index != instance.NoIndex:
		return r, invalid("/", "%s is not an unused copy of %s", r.Copy, sv.id)
	case v.State == Incoming || standby != nil && !standby.Complete():
		return r, invalid("/", "the copy %s on %s is not complete yet", r.Copy, v.Host)
	case v.State == Standby && v.CopyOf != index:
		return r, invalid("/index", "%s is the standby copy of instance %d, not of %d", r.Copy, v.CopyOf, index)
	}
	if newest, _ := sv.newestCopy(cmp.Or(sv.residentAt(index), &Instance{})); v.State == Standby && newest.Instance == r.Copy {
		r.Kind = protection.Recovery
	}
	if m := sv.activeMove(v.CopyOf); m != nil {
		return r, inProgress(m)
	}
	r.from = v
	if err := s.mover.checkUnread(r.Copy); err != nil {
		return r, err
	}
	return r, checkDeclared(sv, v.record)
}

// checkUnread returns an error if a move needs a copy.
func (mv *mover) checkUnread(id string) error {
	if _, m := mv.find(func(m *protection.Move) bool { return m.Reads(id) }); m != nil {
		return inProgress(m)
	}
	return nil
}

// chooseTargetForCopy prefers the node that has the copy, and then the one that has pulled the image in advance.
func (mv *mover) chooseTargetForCopy(
	now time.Time, sv *Service, index int, r MoveRequest, machines []placement.Machine,
) (placement.Node, error) {
	if err := mv.checkUnread(r.from.Instance); err != nil {
		return placement.Node{}, err
	}
	holder, found := machineOf(machines, r.from.Agent)
	if !found {
		return placement.Node{}, invalid("/service", "the copy is on %s, which is unreachable: start that node, or attach "+
			"another copy from `muster volume show %s`", r.from.Host, sv.id)
	}
	if cmp.Or(r.Agent, r.from.Agent) == r.from.Agent && sv.obstacleToStart(index, r.from.Instance, holder) == "" {
		return holder.Node(), nil
	}
	if i := sv.residentAt(index); i != nil && (i.Lost || r.Unavailable != "") && !sv.App.IsGlobal() {
		prepared, permitted := sv.chooseRecoveryNode(i, r.from.Agent)
		if !permitted {
			return placement.Node{}, invalid("/to", "no node but %s may run instance %d of %s: %s; then run this command again. "+
				"To continue on a new machine instead, see `muster node replace --help`", i.Host, index, sv.id, sv.allowAnotherNode())
		}
		if preferred := r; r.Agent == "" && prepared != nil {
			preferred.Agent = prepared.Agent
			if target, err := mv.chooseTarget(now, sv, index, preferred, machines); err == nil {
				return target, nil
			}
		}
	}
	return mv.chooseTarget(now, sv, index, r, machines)
}

func machineOf(machines []placement.Machine, agent string) (placement.Machine, bool) {
	for _, m := range machines {
		if m.Node().Agent == agent {
			return m, true
		}
	}
	return placement.Machine{}, false
}

// obstacleToStart returns why an instance could not start on a copy that a machine has, or "".
func (sv *Service) obstacleToStart(index int, copyID string, on placement.Machine) (why string) {
	request := sv.moveRequest(index, on.Node().Agent)
	if sv.volume != nil {
		why = on.UnsuitableReason(sv.lastSettled, request)
	} else if request.App == sv.definitionForMove(index) { // on the instance's own node, it brings its resources along
		_, shortage := on.Shortage(request.App, []string{copyID})
		node := on.Node()
		why = cmp.Or(node.UnavailableNetwork(request.App), shortage)
	}
	return cmp.Or(on.UnavailableReason(), on.UnmetConstraint(request), why)
}

// readFrom gives a new move its copy. i is the instance that has the index, or nil.
func readFrom(m *protection.Move, r MoveRequest, i *Instance) {
	m.From, m.Transfer.BackupTime = new(*r.from.record), r.from.AsOf
	m.From.Agent, m.FromLineage = r.from.Agent, r.from.CopyLineage
	m.OnDamage = r.OnDamage
	if i != nil {
		m.From.Ports, m.From.Cost, m.SourceDown = i.Ports, i.Cost, r.Unavailable == i.ID()
	}
	if m.Agent == m.From.Agent {
		m.Secondary = new(*m.From)
		m.BeginCopying()
	}
}

// leaveBehind gives up on a task whose end cannot be confirmed. It is killed when its node returns. Clients can reach
// it before that, so it leaves the network map now.
func (mv *mover) leaveBehind(now time.Time, sv *Service, m *protection.Move, i *Instance) {
	if !i.Dormant {
		sv.leftBehind = append(sv.leftBehind, i.LiveTasks()...)
	}
	if sv.volume != nil {
		mv.leaveUsersBehind(now, sv, i)
	} else {
		mv.kill(now, i)
		sv.suspend(i)
	}
	i.KillPending = true
	mv.switchVolumes(now, sv, m, i)
	mv.track(i, i.TaskIDs())
}

func (sv *Service) forgetLeftBehind(tasks ...string) {
	for _, task := range tasks {
		if at := slices.Index(sv.leftBehind, task); at >= 0 {
			sv.leftBehind = slices.Delete(sv.leftBehind, at, at+1)
			sv.store()
		}
	}
}

// pollLeftBehind keeps asking for the state of such a task until it has ended.
func (mv *mover) pollLeftBehind(status *mesos.TaskStatus) {
	task := status.GetTaskId().GetValue()
	if sv := mv.services[placement.ServiceOf(task)]; sv != nil && status.GetState().Terminal() {
		sv.forgetLeftBehind(task)
	}
	if _, m := mv.withSecondary(placement.InstanceOfTask(task)); m != nil && m.Secondary.KillPending && !status.GetState().Terminal() {
		mv.driver.Track(task, m.Secondary.Agent)
	}
}
