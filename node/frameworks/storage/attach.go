package storage

import (
	"slices"
	"time"

	"muster/node/frameworks/definition"
	"muster/node/frameworks/instance"
	"muster/node/frameworks/placement"
)

// ErrNeedsMove means that only StartMove can attach a copy.
var ErrNeedsMove error = &definition.StateError{Message: "these volumes must be attached with `muster volume recover`"}

// needsMove reports whether a copy has to be checked or transferred before an instance can start on it.
func (cat *Catalog) needsMove(v VolumeSet) bool {
	a := cat.App(v.Service)
	if v.State != Orphaned || a == nil {
		return v.State == Standby || v.State == Retained || v.State == Incoming
	}
	if cat.mayBeBlank(v) {
		return true
	}
	if slices.ContainsFunc(cat.volumes[v.Service].trackedVolumes(), func(other *Volume) bool {
		chosen := other.onlyCopy()
		return other.bindsUsers() && chosen != nil && chosen.Agent != v.Agent // the instance could not start next to v
	}) {
		return true
	}
	cat.agents.Refresh()
	m, known := cat.agents.ByID[v.Agent]
	return known && (m.PoolMismatch(a) != "" || (a.Standby != nil && !placement.Matcher(a)(m.Node)))
}

// mayBeBlank reports whether neither a task nor a complete pass is known to have written to an orphan. Only its node can
// tell, because the generation is that of its last registration.
func (cat *Catalog) mayBeBlank(orphan VolumeSet) bool {
	if f := cat.recovery.SightingOf(orphan.Instance); f != nil && f.InUse {
		return false
	}
	return orphan.Generation == 0 && orphan.AsOf.IsZero()
}

// AttachVolumes gives spare or orphaned volumes to the instance of a service that has the given index. The volumes are
// identified by the ID of the instance that used to own them. The instance that currently has the index is stopped, and
// its volumes become spare, unless they are lost.
func (cat *Catalog) AttachVolumes(now time.Time, id string, index int, machines []placement.Machine) error {
	cat.scheduler.Settle(now)
	v, err := cat.findCopy(id, machines)
	if err != nil {
		return err
	}
	if vol, c := cat.standbyByID(id); c != nil && c.trust == disputed && c.Index == index {
		_, err := cat.chooseUndecidedCopy(now, vol, c)
		cat.scheduler.Tick(now)
		return err
	}
	if cat.needsMove(v) {
		return ErrNeedsMove
	}
	chosen, orphaned := v.record, v.State == Orphaned
	if !orphaned && chosen.Index == index {
		return nil
	}
	vol := cat.volumes[chosen.Service]
	if err := checkAttach(vol, chosen, orphaned, index); err != nil {
		return err
	}
	if why := cat.agents.PoolMismatch(vol.latest(), chosen.Agent); why != "" { // a spare, because an orphan is transferred
		return invalid("/", "%s cannot start on %s: %s. Return that node to a pool of the service, or first run "+
			"`muster service move %[1]s --index %[4]d --to NODE`", vol.id, chosen.Host, why, chosen.Index)
	}
	vol.acceptAttachment(chosen, index)
	if cat.recovery != nil && orphaned { // since the state was saved, its copies may have followed other volumes
		cat.standbys.retain(vol, vol.followersOf(chosen.id)...)
	}
	cat.backups.followAttach(now, vol, chosen, index)
	vol.switchTo(index, chosen, attached)
	cat.driver.Revive()
	cat.scheduler.Tick(now)
	return nil
}

func checkAttach(vol *Volume, chosen *Copy, orphaned bool, index int) error {
	if vol == nil || vol.latest() == nil {
		return invalid("/", "the service %s does not exist: create it with instances: 0, and attach the volume then",
			chosen.Service)
	}
	if at := slices.IndexFunc(vol.moves, (*Move).Active); at >= 0 {
		return inProgress(vol.moves[at])
	}
	if !orphaned && !chosen.isSpare() {
		return invalid("/", "%s is the volume of instance %d: only a spare or orphaned one can be attached",
			chosen.ID(), chosen.Index)
	}
	if limit := vol.highestIndex(vol.indexCount()-1) + 1; index < 0 || index > limit {
		return invalid("/index", "%d is not between 0 and %d", index, limit)
	}
	return checkDeclared(vol, chosen)
}

func checkDeclared(vol *Volume, chosen *Copy) error {
	var paths []string
	for _, v := range chosen.Volumes {
		paths = append(paths, v.Path)
	}
	if len(chosen.Volumes) == 0 || !declaresVolumes(vol.latest(), chosen.Volumes) {
		return invalid("/", "%s has the volumes %q, which are not those that %s declares", chosen.ID(), paths, vol.id)
	}
	return nil
}

// WipeVolumes destroys any copy, and no other. An instance that uses it is killed and replaced.
func (cat *Catalog) WipeVolumes(now time.Time, id string, machines []placement.Machine) error {
	if cat.releases.byID[id] != nil {
		return nil
	}
	if err := cat.mover.checkUnread(id); err != nil {
		return err
	}
	if vol, m := cat.mover.withSecondary(id); m != nil {
		return cat.deleteRetained(now, vol, m, false)
	}
	v, err := cat.findCopy(id, machines)
	switch vol, c := cat.standbyByID(id); {
	case err != nil:
		return err
	case v.State == Orphaned:
		if len(v.record.Volumes) == 0 { // only resources are reserved, but a stored release needs at least one volume
			v.record.Volumes = []placement.Volume{{}}
		}
		v.record.Index = instance.NoIndex
		cat.ensureVolume(v.Service).discard(v.record)
	case c != nil && c.trust == disputed && cat.isStillInUse(vol, c):
		return invalid("/", "tasks on %s use the copy %s: first resolve its conflict in `muster cluster recovery`",
			v.Host, CopyID(id))
	case c != nil:
		// The report describes a disputed copy, and deleting it is one way to end the doubt.
		if err := vol.checkSettled(c.Index); err != nil && c.trust != disputed {
			return err
		}
		vol.deferReplacement(c)
		cat.standbys.remove(vol, c)
	case vol.isDirectory:
		if err := cat.forgetLostCopy(vol, v.record); err != nil {
			return err
		}
	default:
		if i := v.record.user; i.Phase() == instance.Active {
			vol.owner.Kill(now, i)
		}
		vol.vacate(v.record, vol.discard)
	}
	cat.scheduler.Tick(now)
	return nil
}

// acceptAttachment records that a user has compared the chosen copy with the one that has the index.
func (vol *Volume) acceptAttachment(chosen *Copy, index int) {
	vol.accept(chosen)
	switch holder := vol.liveAt(index); {
	case holder == nil:
		return
	case vol.isMissing(holder):
		vol.vacate(holder, vol.forget)
	case holder.trust == unreported:
		f := vol.recovery.SightingOf(holder.id)
		f.Displaced = true
		vol.scheduler.StoreSighting(f)
	default:
		vol.accept(holder)
	}
}
