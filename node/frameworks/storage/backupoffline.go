package storage

import (
	"time"

	"muster/node/frameworks/agents"
)

// copiesForBackup returns the standby copies from which a backup can be taken while an instance's node is offline, by
// the instance ID of their source. It returns none unless they hold one instant of the whole write set that has not
// been backed up yet. Otherwise retention would replace the history with archives of the same data.
func (bs *backupSchedule) copiesForBackup(vol *Volume, live *Copy) map[string]VolumeSet {
	own, _ := vol.newestCopy(live)
	last := bs.result(vol.id, live.Index)
	if last == nil || !own.AsOf.Truncate(time.Second).After(last.Time) {
		return nil
	}
	if !bs.agents.Responds(own.Agent) || bs.agents.ByID[own.Agent].State == agents.Unreachable {
		return nil
	}

	copies := map[string]VolumeSet{}
	for _, v := range append(vol.protectedWith(live), volumeRef{vol, live.Index}) {
		if !v.vol.hasBackups() || !sameSchedule(v.vol.latest().Backup, vol.latest().Backup) {
			continue
		}
		c, _ := v.vol.newestCopy(v.live())
		if c.State != Standby || c.Damage != "" || !c.SharesInstantWith(own) {
			return nil
		}
		copies[v.live().ID()] = c
	}
	return copies
}

// SharesInstantWith reports whether two copies are on one node, and have the data of the same instant.
func (v VolumeSet) SharesInstantWith(other VolumeSet) bool {
	return v.Agent == other.Agent && v.AsOf.Equal(other.AsOf)
}
