package translate

import (
	"fmt"
	"reflect"
)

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

// addStandby gives a service the standby settings of its volumes. They share one persistent volume, and so one copy.
func (s *service) addStandby() {
	settings := s.parseStandby(join(s.key, extensionKey+".standby"), s.extra["standby"])
	ofService := settings != nil
	for _, m := range s.mounts {
		switch v := m.volume; {
		case v == nil || v.standby == nil && (!ofService || m.readOnly):
		case v.stored.Service == "" && v.standby == nil:
			s.warnAt(extensionKey+".standby", "does not cover the %s, which is a group volume", v.source)
		case v.stored.Service == "":
			s.fail(v.key, "a standby copy needs the scope instance, which one service uses alone, but the %s has the "+
				"scope %s", v.source, v.stored.Scope)
		case v.standby == nil:
		case settings != nil && !reflect.DeepEqual(settings, v.standby):
			s.fail(v.key, "its standby settings differ from the others of %s, whose volumes are copied together", s.Name)
		default:
			settings = v.standby
		}
	}
	delete(s.extra, "standby")
	if settings != nil {
		s.fields["standby"] = settings
	}
}
