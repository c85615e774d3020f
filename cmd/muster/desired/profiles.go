package desired

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"

	"muster/cmd/muster/compose/allow"
	"muster/node/client"
	"muster/node/fleet/profile"
)

type profileStore struct{ *recordStore[profile.Profile] }

func (s *session) profileKind() kind {
	records := &recordStore[profile.Profile]{
		session: s, path: profile.ProfilesPath, idOf: func(p profile.Profile) string { return p.Name },
		schema: stringsExcept(),
	}
	records.check = func(p profile.Profile) (profile.Profile, error) { return p, s.checkProfile(records.current[p.Name], p) }
	return kind{
		noun: "settings profile", dir: "node-settings", schema: records.schema, idField: "name", store: profileStore{records},
	}
}

// list keeps the profiles that allow the host paths and privileges of Compose projects. Without them, the containers
// would keep running but fail at their next start.
func (s profileStore) list() ([]object, error) {
	all, err := s.recordStore.list()
	apps, appsErr := s.listApps()
	jobs, jobsErr := s.listJobs()
	hasProjects := false
	for _, a := range apps {
		hasProjects = hasProjects || ownerOf(a.ID, a.Labels) == composeOwner
	}
	for _, j := range jobs {
		hasProjects = hasProjects || ownerOf(j.ID, j.Labels) == composeOwner
	}
	for i, o := range all {
		if hasProjects && allow.IsSuggestedProfile(o.id) {
			all[i].keep = "a Compose project may need it; `muster node settings rm " + o.id + "` removes it"
		}
	}
	return all, cmp.Or(err, appsErr, jobsErr)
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

// addAffectedNodes fills in the nodes that get or lose each changed profile.
func (s profileStore) addAffectedNodes(changes []change) (err error) {
	for i := range changes {
		c := &changes[i]
		if next, ok := c.request.(profile.Profile); ok {
			if c.Nodes, err = s.selectedNodes(next); err != nil {
				return err
			}
		}
		if c.Action == update || c.Action == remove {
			before, err := s.selectedNodes(*s.current[c.ID])
			if err != nil {
				return err
			}
			c.RemovedFrom = slices.DeleteFunc(before, func(name string) bool { return slices.Contains(c.Nodes, name) })
		}
	}
	return nil
}

// selectedNodes returns the names of the nodes that a profile's selector matches.
func (s *session) selectedNodes(p profile.Profile) ([]string, error) {
	p.Values = map[string]string{} // stored values may have become invalid
	var selected profile.Selection
	err := s.send(http.MethodPut, profile.ProfilesPath+"/"+p.Name, url.Values{"dryRun": {"true"}}, p, &selected)
	e, ok := errors.AsType[*client.StatusError](err)
	if ok && (e.Code == http.StatusForbidden || e.Code == http.StatusUnauthorized) {
		return nil, nil // a user who may only read profiles can still list removals, without their nodes
	}
	return selected.Nodes, err
}
