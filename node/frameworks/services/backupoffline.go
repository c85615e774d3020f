package services

import "time"

// copiesForBackup returns the standby copies from which a backup can be taken while an instance's node is offline, by
// the instance ID of their source. It returns none unless they hold one instant of the whole write set that has not
// been backed up yet. Otherwise retention would replace the history with archives of the same data.
func (bs *backupSchedule) copiesForBackup(sv *Service, i *Instance) map[string]VolumeSet {
	own, _ := sv.newestCopy(i)
	last := bs.result(sv.id, i.Index)
	if last == nil || !own.AsOf.Truncate(time.Second).After(last.Time) {
		return nil
	}
	if !bs.responds(own.Agent) || bs.agentTable.byID[own.Agent].state == agentUnreachable {
		return nil
	}

	copies := map[string]VolumeSet{}
	for _, v := range append(sv.protectedWith(i), volumeRef{sv, i.Index}) {
		if !v.sv.hasBackups() || !sameSchedule(v.sv.App.Backup, sv.App.Backup) {
			continue
		}
		c, _ := v.sv.newestCopy(v.instance())
		if c.State != Standby || c.Damage != "" || !c.SharesInstantWith(own) {
			return nil
		}
		copies[v.instance().ID()] = c
	}
	return copies
}

// SharesInstantWith reports whether two copies are on one node, and have the data of the same instant.
func (v VolumeSet) SharesInstantWith(other VolumeSet) bool {
	return v.Agent == other.Agent && v.AsOf.Equal(other.AsOf)
}
