package translate

import (
	"fmt"
	"reflect"
	"slices"

	"muster/cmd/muster/compose/storage"
)

// The cluster takes the fields standby and backup from services and jobs, and applies them to all their volumes. The
// settings of a volume therefore go to one of its users.

// parseStandby returns the definition's field for a value of x-muster.standby, or nil for none.
func (t *translator) parseStandby(key string, value any) map[string]any {
	fields, isMap := value.(map[string]any)
	switch text := fmt.Sprint(value); {
	case text == "true":
		return map[string]any{}
	case !isMap && value != nil && text != "false":
		t.fail(key, "got %q, expected true, or settings such as {intervalSeconds: 60}", text)
	}
	return fields
}

func (v *volume) wantsStandby() bool { return v.standby != nil || v.users[0].extra["standby"] != nil }

func (s *service) writes(v *volume) bool {
	return slices.ContainsFunc(s.mounts, func(m mount) bool { return m.volume == v && !m.readOnly })
}

// covers reports whether the standby settings of a user apply to a volume.
func (s *service) covers(v *volume) bool { return v.stored.Scope != storage.PerNode || s.writes(v) }

// firstUser returns the first user that matches, or nil. It prefers services, because a change makes a job run again.
func (v *volume) firstUser(matches func(*service, *volume) bool) (found *service) {
	for _, s := range v.users {
		if matches(s, v) && (found == nil || found.Kind != Service && s.Kind == Service) {
			found = s
		}
	}
	return found
}

func (t *translator) addProtection() {
	used := slices.DeleteFunc(slices.Clone(t.volumes), func(v *volume) bool { return len(v.users) == 0 })
	for _, s := range t.services {
		s.standby = s.parseStandby(join(s.key, extensionKey+".standby"), s.extra["standby"])
		delete(s.extra, "standby")
	}
	for _, v := range used {
		t.applyStandby(v)
		t.applyBackup(v)
	}
	if !t.NoGroupProtection {
		spreadStandby(used)
	}
	for _, s := range t.services {
		if s.standby != nil {
			s.fields["standby"] = s.standby
		}
		if t.NoGroupProtection {
			s.checkCoverage()
		}
	}
}

const needsUpgrade = "upgrade all nodes, and run `muster upgrade finish`"

// mayProtect reports whether the cluster can apply a volume's own settings.
func (t *translator) mayProtect(v *volume, user *service, field string) bool {
	switch {
	case user == nil:
		t.fail(v.key, "has %s settings, but no service or job writes to it", field)
	case t.NoGroupProtection && v.stored.Service == "":
		t.fail(v.key, "in this cluster, %s needs the scope instance, but the %s has the scope %s: %s", field, v.source,
			v.stored.Scope, needsUpgrade)
	default:
		return true
	}
	return false
}

func (t *translator) applyStandby(v *volume) {
	user := v.firstUser((*service).covers)
	if v.standby == nil || !t.mayProtect(v, user, "standby") {
		return
	}
	for _, s := range v.users {
		if s.standby != nil && s.covers(v) && !reflect.DeepEqual(s.standby, v.standby) {
			t.fail(v.key, "its standby settings differ from the others of %s, whose volumes are copied together",
				s.Name)
		}
	}
	user.standby = v.standby
}

func (t *translator) applyBackup(v *volume) {
	user := v.firstUser((*service).writes)
	if v.backup == nil || !t.mayProtect(v, user, "backup") {
		return
	}
	for _, s := range v.users {
		if s.extra["backup"] != nil && s.writes(v) && !reflect.DeepEqual(s.extra["backup"], v.backup) {
			t.fail(v.key, "its backup settings differ from the others of %s, whose volumes have one schedule", s.Name)
		}
	}
	if user.extra == nil {
		user.extra = map[string]any{}
	}
	user.extra["backup"] = v.backup
}

// spreadStandby gives a standby copy to each volume that has to be on the same node as one that has a copy. Without it,
// the users that they have in common could not continue.
func spreadStandby(volumes []*volume) {
	hasCopy := func(s *service, v *volume) bool { return s.standby != nil && s.covers(v) }
	for changed := true; changed; {
		changed = false
		for _, v := range volumes {
			source := v.firstUser(hasCopy)
			if source == nil || v.stored.Scope != storage.Shared {
				continue
			}
			for _, s := range v.users {
				if s.standby == nil && slices.ContainsFunc(s.mounts, func(m mount) bool {
					return m.volume != nil && m.volume.stored.Scope != storage.PerNode &&
						m.volume.firstUser(hasCopy) == nil
				}) {
					s.standby, changed = source.standby, true
				}
			}
		}
	}
}

// checkCoverage reports the volumes that a cluster without protection for group volumes omits. If moves have left
// nothing to back up, that is an error, because empty backups would replace the earlier ones.
func (s *service) checkCoverage() {
	reportBackup := s.warnAt
	if slices.ContainsFunc(s.Storage.Vacated, func(l storage.Location) bool { return l.Service == s.ID }) &&
		!slices.ContainsFunc(s.Storage.Volumes, func(v *storage.Volume) bool { return v.Service == s.ID }) {
		reportBackup = s.failAt
	}
	const omitted = "does not cover the %s, which is a group volume: " + needsUpgrade
	for _, m := range s.mounts {
		if m.volume == nil || m.volume.stored.Service != "" || m.readOnly {
			continue
		}
		if s.standby != nil {
			s.warnAt(extensionKey+".standby", omitted, m.volume.source)
		}
		if s.extra["backup"] != nil {
			reportBackup(extensionKey+".backup", omitted, m.volume.source)
		}
	}
}

// checkBackups fails if moving a volume out of its persistent volume would exclude it from scheduled backups.
func (t *translator) checkBackups(v *volume) error {
	for _, s := range v.users {
		if t.NoGroupProtection && v.stored.Service != "" && s.extra["backup"] != nil {
			return fmt.Errorf("it has to become a group volume, which %s.%s.backup does not cover in this cluster",
				s.key, extensionKey)
		}
	}
	return nil
}
