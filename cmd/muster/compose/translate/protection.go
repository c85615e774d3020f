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
	spreadStandby(used)
	for _, s := range t.services {
		if s.standby != nil {
			s.fields["standby"] = s.standby
		}
	}
}

const noWriter = "has %s settings, but no service or job writes to it"

func (t *translator) applyStandby(v *volume) {
	if v.standby == nil {
		return
	}
	user := v.firstUser((*service).covers)
	if user == nil {
		t.fail(v.key, noWriter, "standby")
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
	if v.backup == nil {
		return
	}
	user := v.firstUser((*service).writes)
	if user == nil {
		t.fail(v.key, noWriter, "backup")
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
