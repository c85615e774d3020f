package desired

import (
	"fmt"
	"net/http"
	"net/url"

	"muster/node/fleet/profile"
)

func (s *session) profileKind() kind {
	records := &recordStore[profile.Profile]{
		session: s, path: profile.ProfilesPath, idOf: func(p profile.Profile) string { return p.Name },
	}
	records.check = func(p profile.Profile) (profile.Profile, error) { return p, s.checkProfile(records.current[p.Name], p) }
	return kind{noun: "settings profile", dir: "node-settings", schema: stringsExcept(), idField: "name", store: records}
}

// checkProfile validates a profile. old is nil if it is new.
func (s *session) checkProfile(old *profile.Profile, p profile.Profile) error {
	if err := p.Validate(); err != nil {
		return err
	}
	for key, text := range p.Values {
		if old != nil && old.Values[key] == profile.Redacted && text != profile.Redacted {
			return fmt.Errorf("values.%s: the stored value is secret, so it cannot be compared: write %q here, and "+
				"change it with `muster node settings set`", key, profile.Redacted)
		}
	}
	return s.send(http.MethodPut, profile.ProfilesPath+"/"+p.Name, url.Values{"dryRun": {"true"}}, p, nil)
}
