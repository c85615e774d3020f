package storage

import (
	"cmp"
	"time"

	"muster/node/frameworks/instance"
	"muster/node/frameworks/placement"
	"muster/node/frameworks/storage/protection"
)

// A recovery or an attachment is a move whose data comes from an existing copy. The instance starts on that copy if its
// node can run it. Otherwise the copy is transferred, and stays what it was.

// recoveryRequest returns the request for the newest data of an instance's live lineage: a copy, or else its backups.
// There is none if the volumes with a common writer would continue from another instant.
func (bs *backupSchedule) recoveryRequest(vol *Volume, live *Copy) (r MoveRequest, possible bool) {
	if bs.checkOneInstant(vol, live, protection.AvoidDamage) != nil {
		return r, false
	}
	return bs.newestData(vol, live, protection.AvoidDamage)
}

// newestData is recoveryRequest without regard to other volumes.
func (bs *backupSchedule) newestData(
	vol *Volume, live *Copy, policy protection.DamagePolicy,
) (r MoveRequest, possible bool) {
	v, _ := vol.chooseCopy(live, policy)
	backedUp, known := bs.latestOfLineage(vol, live)
	if v.Damage != "" && policy == protection.AvoidDamage && known && vol.hasBackups() {
		v = VolumeSet{}
	}
	switch chooseRecoveryKind(v.AsOf, backedUp, vol.hasBackups()) {
	case Recovery:
		return MoveRequest{Kind: Recovery, from: v}, true
	case Restore:
		return MoveRequest{Kind: Restore, Archive: vol.latest().Backup.To, Secret: vol.latest().Backup.Secret}, true
	}
	return r, false
}

// chooseRecovery completes a user's request for a recovery.
func (cat *Catalog) chooseRecovery(vol *Volume, index int, r MoveRequest) (MoveRequest, error) {
	live := vol.liveAt(index)
	switch {
	case live == nil:
		return r, invalid("/index", "instance %d of %s has never had a volume: see `muster volume show %[2]s`", index,
			vol.id)
	case !live.IsLost() && r.Unavailable != live.ID() && !r.withSet:
		return r, invalid("/service", "the volume of instance %d of %s is available on %s. To leave that node with every "+
			"write, run `muster service move %[2]s --index %[1]d --to NODE`. To go back to a copy, see `muster volume show %[2]s`",
			index, vol.id, live.Host)
	}
	if err := cat.checkNoConflict(vol, index); err != nil {
		return r, err
	}

	// Only the user can choose between a damaged copy and an older one, which may be months old.
	var damage error
	if r.OnDamage == protection.AvoidDamage {
		damage = cat.backups.checkUndamaged(vol, live)
	}
	if err := cat.backups.checkOneInstant(vol, live, r.OnDamage); err != nil {
		return r, cmp.Or(damage, err)
	}
	chosen, possible := cat.backups.newestData(vol, live, r.OnDamage)
	needsLoss := chosen.Kind == Restore && !live.IsLost() && !r.withSet
	switch orphan, found := cat.backups.newerOrphan(vol, live); {
	case found:
		return r, invalid("/service", "the newest copy of instance %d of %s is an orphan on %s, from %s: to use it, run %s",
			index, vol.id, orphan.Host, orphan.AsOf.UTC().Format(time.RFC3339), AttachCommand(orphan.Instance, index))
	case !possible:
		return r, invalid("/service", "instance %d of %s has neither a complete copy of its current data nor scheduled "+
			"backups: `muster volume show %[2]s` lists any other copies", index, vol.id)
	case damage != nil && (needsLoss || chosen.Kind == Recovery):
		return r, damage
	case needsLoss:
		return r, invalid("/service", "the newest copy of instance %d of %s is a backup: if %s is lost, run "+
			"`muster node gone %[3]s`, and then this command again", index, vol.id, live.Host)
	}
	chosen.Agent, chosen.Unavailable = r.Agent, r.Unavailable
	chosen.OnDamage = r.OnDamage
	chosen.WithinQuota = r.WithinQuota
	return chosen, nil
}

// chooseAttachment completes a user's request for a named copy.
func (cat *Catalog) chooseAttachment(
	vol *Volume, index int, r MoveRequest, machines []placement.Machine,
) (MoveRequest, error) {
	v, err := cat.findCopy(r.Copy, machines)
	switch _, standby := cat.standbyByID(r.Copy); {
	case err != nil:
		return r, err
	case v.Service != vol.id || v.Index != instance.NoIndex:
		return r, invalid("/", "%s is not an unused copy of %s", r.Copy, vol.id)
	case v.State == Incoming || (standby != nil && !standby.Complete()):
		return r, invalid("/", "the copy %s on %s is not complete yet", r.Copy, v.Host)
	case v.State == Standby && v.CopyOf != index:
		return r, invalid("/index", "%s is the standby copy of instance %d, not of %d", r.Copy, v.CopyOf, index)
	}
	if newest, _ := vol.newestCopy(cmp.Or(vol.liveAt(index), &Copy{})); v.State == Standby && newest.Instance == r.Copy {
		r.Kind = Recovery
	}
	if m := vol.activeMove(v.CopyOf); m != nil {
		return r, inProgress(m)
	}
	r.from = v
	if err := cat.mover.checkUnread(r.Copy); err != nil {
		return r, err
	}
	return r, checkDeclared(vol, v.record)
}

// checkUnread returns an error if a move needs a copy.
func (mv *mover) checkUnread(id string) error {
	if _, m := mv.find(func(m *Move) bool { return m.Reads(id) }); m != nil {
		return inProgress(m)
	}
	return nil
}

// chooseTargetForCopy prefers the node that has the copy, and then the one that has pulled the image in advance.
func (mv *mover) chooseTargetForCopy(
	now time.Time, vol *Volume, index int, r MoveRequest, machines []placement.Machine,
) (placement.Node, error) {
	if err := mv.checkUnread(r.from.Instance); err != nil {
		return placement.Node{}, err
	}
	holder, found := machineOf(machines, r.from.Agent)
	if !found {
		return placement.Node{}, invalid("/service", "the copy is on %s, which is unreachable: start that node, or attach "+
			"another copy from `muster volume show %s`", r.from.Host, vol.id)
	}
	if cmp.Or(r.Agent, r.from.Agent) == r.from.Agent && vol.obstacleToStart(index, r.from.Instance, holder) == "" {
		return holder.Node(), nil
	}
	if live := vol.liveAt(index); live != nil && (live.IsLost() || r.Unavailable != "") && !vol.latest().IsGlobal() {
		prepared, permitted := vol.chooseRecoveryNode(live, r.from.Agent)
		if !permitted {
			return placement.Node{}, invalid("/to", "no node but %s may run instance %d of %s: %s; then run this command again. "+
				"To continue on a new machine instead, see `muster node replace --help`", live.Host, index, vol.id,
				vol.allowAnotherNode())
		}
		preferred := r
		if r.Agent == "" && prepared != nil {
			preferred.Agent = prepared.Agent
			if target, err := mv.chooseTarget(now, vol, index, preferred, machines); err == nil {
				return target, nil
			}
		}
	}
	return mv.chooseTarget(now, vol, index, r, machines)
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
func (vol *Volume) obstacleToStart(index int, copyID string, on placement.Machine) (why string) {
	request := vol.moveRequest(index, on.Node().Agent)
	if vol.group != nil {
		why = on.UnsuitableReason(vol.now, request)
	} else if request.App == vol.owner.ForMove(index) { // on the instance's own node, it brings its resources along
		_, shortage := on.Shortage(request.App, []string{copyID})
		node := on.Node()
		why = cmp.Or(node.UnavailableNetwork(request.App), shortage)
	}
	return cmp.Or(on.UnavailableReason(), on.UnmetConstraint(request), why)
}

// readFrom gives a new move its copy. live may be nil.
func readFrom(m *Move, r MoveRequest, live *Copy) {
	m.From = r.from.record
	m.From.Agent = r.from.Agent
	m.FromLineage = r.from.CopyLineage
	m.Instant = r.from.AsOf
	m.Transfer.BackupTime = r.from.AsOf
	m.OnDamage = r.OnDamage
	if live != nil {
		m.From.inheritResources(live)
		m.SourceDown = r.Unavailable == live.id
	}
	if m.Agent == m.From.Agent {
		m.Secondary = m.From
		m.BeginCopying()
	}
}

// inheritResources gives a copy that may replace a live one its ports and its share of the quota.
func (c *Copy) inheritResources(live *Copy) {
	c.Ports = live.Ports
	if c.user != nil {
		c.user.Cost = live.user.Cost
	}
}

// leaveBehind gives up on the tasks on a live copy, whose end cannot be confirmed. They are killed when their node
// returns.
func (mv *mover) leaveBehind(now time.Time, vol *Volume, live *Copy) {
	live.leftBehind = true
	if vol.isDirectory {
		mv.leaveUsersBehind(now, vol, live)
	} else {
		vol.owner.LeaveBehind(now, live.user)
	}
}

// chooseRecoveryKind returns the kind of move that brings back the newest data, or "" if there is none. copied is
// the time of the newest usable copy, and backedUp that of the newest known backup. Either may be zero.
func chooseRecoveryKind(copied, backedUp time.Time, hasBackups bool) string {
	switch {
	case !copied.IsZero() && !(hasBackups && backedUp.After(copied)):
		return Recovery
	case hasBackups:
		return Restore
	}
	return ""
}
