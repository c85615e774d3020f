package storage

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"muster/node/frameworks/storage/protection"
)

// A node stores the result of each check with the standby copy. The scheduler only caches that, so it asks for it
// unless a pass has reported it recently.

// conditionLifetime is how long a protection.Condition is current. A backup can find damage between two passes.
const conditionLifetime = time.Minute

// CopiesWithUnknownCondition returns the complete copies on responsive nodes whose condition is not current.
func (cat *Catalog) CopiesWithUnknownCondition(now time.Time) (unknown []VolumeSet) {
	cat.agents.ResetLiveness()
	cat.agents.Refresh()
	for _, service := range slices.Sorted(maps.Keys(cat.standbys.watched)) {
		vol := cat.volumes[service]
		if vol == nil {
			continue
		}
		for _, id := range slices.Sorted(maps.Keys(vol.passive)) {
			c := vol.passive[id]
			current := now.Sub(c.Condition.Reported).Abs() < conditionLifetime
			if c.Complete() && !c.Undated && !current && cat.agents.IsReachable(c.Agent) {
				unknown = append(unknown, unusedSet(c, Standby, c.Index))
			}
		}
	}
	return unknown
}

// RecordCondition caches a node's response about one of CopiesWithUnknownCondition, unless a pass or a verification
// has overtaken it.
func (cat *Catalog) RecordCondition(id string, reported protection.Condition) {
	_, c := cat.standbyByID(id)
	if c != nil && reported.Reported.Sub(c.Condition.Reported).Abs() >= conditionLifetime {
		c.Condition = reported
	}
}

// RecordVerification caches the result of checking the content of a standby copy.
func (cat *Catalog) RecordVerification(id string, result protection.Condition) {
	_, c := cat.standbyByID(id)
	if c == nil {
		return
	}
	c.Condition = result
	if result.Damage == "" && !c.Repaired.IsZero() {
		c.Repaired = time.Time{}
		cat.storeCopy(c)
	}
}

// DescribeDamage names a damaged copy and its files.
func DescribeDamage(v VolumeSet) string {
	return fmt.Sprintf("the copy %s on %s is damaged: %s", CopyID(v.Instance), v.Host, v.Damage)
}

// explainDamage tells why a copy is not used for an index, and lists the alternatives. kind is that of the move.
func (bs *backupSchedule) explainDamage(vol *Volume, index int, damaged VolumeSet, kind string) string {
	sentences := []string{DescribeDamage(damaged)}
	add := func(format string, args ...any) { sentences = append(sentences, fmt.Sprintf(format, args...)) }

	name := CopyID(damaged.Instance)
	if live := vol.liveAt(index); live != nil && kind == Recovery {
		name = vol.id // this includes the volumes that must run with it
		if !live.IsLost() {
			add("To lose nothing, bring back the volume on %s", live.Host)
		}
		if other, found := vol.newestCopy(live); found && other.Damage == "" && vol.hasCounterparts(live, other) {
			add("To use the copy from %s, run %s", other.AsOf.UTC().Format(time.RFC3339),
				AttachCommand(other.Instance, index))
		}

		restore := fmt.Sprintf("`muster volume restore %s FILE --index %d`", vol.id, index)
		backup := "a backup"
		if taken, known := bs.latestOfLineage(vol, live); known && vol.hasBackups() {
			restore = fmt.Sprintf("`muster volume restore %s --index %d`", vol.id, index)
			backup = "the backup from " + taken.UTC().Format(time.RFC3339)
		}
		if !live.IsLost() {
			restore = fmt.Sprintf("`muster node gone %s` as an admin, and then %s", live.Host, restore)
		}
		add("To use %s, run %s", backup, restore)
	} else {
		add("For the other copies and the backups, see `muster volume show %s`", vol.id)
	}
	add("To use the damaged copy anyway, run `muster volume recover %s --index %d --force`", name, index)
	return strings.Join(sentences, ". ")
}

// checkUndamaged returns an error if the newest copy of an instance, or of a volume with the same writer, is damaged.
func (bs *backupSchedule) checkUndamaged(vol *Volume, live *Copy) error {
	for _, v := range append([]volumeRef{{vol, live.Index}}, vol.protectedWith(live)...) {
		if newest, _ := v.vol.chooseCopy(v.live(), protection.AcceptDamage); newest.Damage != "" {
			return invalid("/service", "%s", bs.explainDamage(v.vol, v.index, newest, Recovery))
		}
	}
	return nil
}

// recordDamage applies a report with the outcome Damaged, and returns the move's error.
func (cat *Catalog) recordDamage(now time.Time, vol *Volume, m *Move, damage string) string {
	cat.RecordVerification(m.From.ID(), protection.Condition{Reported: now, Damage: damage})
	v := unusedSet(m.From, Standby, m.Index)
	v.Damage = damage

	kind := m.Kind
	if live := vol.liveAt(m.Index); live == nil || (!live.IsLost() && !m.SourceDown) {
		kind = Attachment // a user has named the copy of an available volume
	}
	return cat.PlainNames(cat.backups.explainDamage(vol, m.Index, v, kind))
}

// DamageWarnings returns a warning for each damaged copy that a move, or one that was started with it, reads or has
// passed over.
func (cat *Catalog) DamageWarnings(move string) (warnings []string) {
	_, m, err := cat.mover.byID(move)
	if err != nil {
		return nil
	}
	for _, m := range cat.together(m) {
		vol := cat.volumes[m.Service]
		newest, _ := vol.chooseCopy(cmp.Or(vol.liveAt(m.Index), &Copy{}), protection.AcceptDamage)
		for _, v := range vol.unusedCopies() {
			if v.Damage == "" || m.CopiesInstance() {
				continue
			}
			if m.Reads(v.Instance) {
				warnings = append(warnings, DescribeDamage(v))
			} else if v.Instance == newest.Instance && m.Kind != Attachment {
				warnings = append(warnings, "using other data, because "+DescribeDamage(v))
			}
		}
	}
	return warnings
}
