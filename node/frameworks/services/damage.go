package services

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"muster/node/frameworks/services/protection"
)

// A node stores the result of each check with the standby copy. The scheduler only caches that, so it asks for it
// unless a pass has reported it recently.

// conditionLifetime is how long a protection.Condition is current. A backup can find damage between two passes.
const conditionLifetime = time.Minute

// CopiesWithUnknownCondition returns the complete copies on responsive nodes whose condition is not current.
func (s *Scheduler) CopiesWithUnknownCondition(now time.Time) (unknown []VolumeSet) {
	s.resetLiveness()
	s.refreshAgents()
	for _, service := range slices.Sorted(maps.Keys(s.standbys.watched)) {
		sv := s.services[service]
		if sv == nil {
			continue
		}
		for _, id := range slices.Sorted(maps.Keys(sv.copies.byID)) {
			c := sv.copies.byID[id]
			current := now.Sub(c.Condition.Reported).Abs() < conditionLifetime
			if c.Complete() && !c.Undated && !current && s.isReachable(c.Copy.Agent) {
				unknown = append(unknown, unusedSet(c.Copy, Standby, c.Copy.Index))
			}
		}
	}
	return unknown
}

func (s *state) isReachable(agent string) bool {
	m, known := s.agentTable.byID[agent]
	return known && m.state != agentUnreachable && s.responds(agent)
}

// RecordCondition caches a node's response about one of CopiesWithUnknownCondition, unless a pass or a verification
// has overtaken it.
func (s *Scheduler) RecordCondition(id string, reported protection.Condition) {
	_, c := s.standbyByID(id)
	if c != nil && reported.Reported.Sub(c.Condition.Reported).Abs() >= conditionLifetime {
		c.Condition = reported
	}
}

// RecordVerification caches the result of checking the content of a standby copy.
func (s *Scheduler) RecordVerification(id string, result protection.Condition) {
	_, c := s.standbyByID(id)
	if c == nil {
		return
	}
	c.Condition = result
	if result.Damage == "" && !c.Repaired.IsZero() {
		c.Repaired = time.Time{}
		s.standbys.store(c)
	}
}

// DescribeDamage names a damaged copy and its files.
func DescribeDamage(v VolumeSet) string {
	return fmt.Sprintf("the copy %s on %s is damaged: %s", CopyID(v.Instance), v.Host, v.Damage)
}

// explainDamage tells why a copy is not used for an index, and lists the alternatives. kind is that of the move.
func (bs *backupSchedule) explainDamage(sv *Service, index int, damaged VolumeSet, kind string) string {
	sentences := []string{DescribeDamage(damaged)}
	add := func(format string, args ...any) { sentences = append(sentences, fmt.Sprintf(format, args...)) }

	name := CopyID(damaged.Instance)
	if i := sv.residentAt(index); i != nil && kind == protection.Recovery {
		name = sv.id // this includes the volumes that must run with it
		if !i.Lost {
			add("To lose nothing, bring back the volume on %s", i.Host)
		}
		if other, found := sv.newestCopy(i); found && other.Damage == "" && sv.hasCounterparts(i, other) {
			add("To use the copy from %s, run %s", other.AsOf.UTC().Format(time.RFC3339), attachCommand(other.Instance, index))
		}

		restore := fmt.Sprintf("`muster volume restore %s FILE --index %d`", sv.id, index)
		backup := "a backup"
		if taken, known := bs.latestOfLineage(sv, i); known && sv.hasBackups() {
			restore = fmt.Sprintf("`muster volume restore %s --index %d`", sv.id, index)
			backup = "the backup from " + taken.UTC().Format(time.RFC3339)
		}
		if !i.Lost {
			restore = fmt.Sprintf("`muster node gone %s` as an admin, and then %s", i.Host, restore)
		}
		add("To use %s, run %s", backup, restore)
	} else {
		add("For the other copies and the backups, see `muster volume show %s`", sv.id)
	}
	add("To use the damaged copy anyway, run `muster volume recover %s --index %d --force`", name, index)
	return strings.Join(sentences, ". ")
}

// checkUndamaged returns an error if the newest copy of an instance, or of a volume with the same writer, is damaged.
func (bs *backupSchedule) checkUndamaged(sv *Service, i *Instance) error {
	for _, v := range append([]volumeRef{{sv, i.Index}}, sv.protectedWith(i)...) {
		if newest, _ := v.sv.chooseCopy(v.instance(), protection.AcceptDamage); newest.Damage != "" {
			return invalid("/service", "%s", bs.explainDamage(v.sv, v.index, newest, protection.Recovery))
		}
	}
	return nil
}

// recordDamage applies a report with the outcome Damaged, and returns the move's error.
func (s *Scheduler) recordDamage(now time.Time, sv *Service, m *protection.Move, damage string) string {
	s.RecordVerification(m.From.ID(), protection.Condition{Reported: now, Damage: damage})
	v := unusedSet(m.From, Standby, m.Index)
	v.Damage = damage

	kind := m.Kind
	if i := sv.residentAt(m.Index); i == nil || (!i.Lost && !m.SourceDown) {
		kind = protection.Attachment // a user has named the copy of an available volume
	}
	return s.PlainNames(s.backups.explainDamage(sv, m.Index, v, kind))
}

// DamageWarnings returns a warning for each damaged copy that a move, or one that was started with it, reads or has
// passed over.
func (s *Scheduler) DamageWarnings(move string) (warnings []string) {
	_, m, err := s.mover.byID(move)
	if err != nil {
		return nil
	}
	for _, m := range s.together(m) {
		sv := s.services[m.Service]
		newest, _ := sv.chooseCopy(cmp.Or(sv.residentAt(m.Index), &Instance{}), protection.AcceptDamage)
		for _, v := range sv.unusedCopies() {
			if v.Damage == "" || m.CopiesInstance() {
				continue
			}
			if m.Reads(v.Instance) {
				warnings = append(warnings, DescribeDamage(v))
			} else if v.Instance == newest.Instance && m.Kind != protection.Attachment {
				warnings = append(warnings, "using other data, because "+DescribeDamage(v))
			}
		}
	}
	return warnings
}
