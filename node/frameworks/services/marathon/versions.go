package marathon

import (
	"maps"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"muster/node/frameworks/definition"
	"muster/node/frameworks/document"
	"muster/node/frameworks/services"
	"muster/offers/extension/tasklabel"
)

// Version is an entry in the response to GET /v2/apps/ID/versions?embed=history, a muster extension.
type Version struct {
	Number  int      `json:"number"`
	Version string   `json:"version"` // the timestamp, which is Marathon's name for the version
	Stable  bool     `json:"stable"`
	Changed []string `json:"changed"` // top-level fields that differ from the previous version; null for the oldest

	Images tasklabel.ImagePins `json:"images,omitempty"`
}

// findVersion returns the version of a service that has the given number or timestamp.
func findVersion(s *services.Scheduler, id, version string) (services.Version, error) {
	stamp := canonicalVersion(version)
	for _, v := range s.History(id) {
		if v.App.Version == stamp || strconv.Itoa(v.Number) == strings.TrimPrefix(version, "v") {
			return v, nil
		}
	}
	if s.App(id) == nil {
		return services.Version{}, unknown(id)
	}
	return services.Version{}, refuse(http.StatusNotFound, "App '%s' does not exist in version %s", id, version)
}

// earlier returns an earlier version of a service's definition.
func earlier(s *services.Scheduler, id, version string) (*definition.App, error) {
	v, err := findVersion(s, id, version)
	return v.App, err
}

// canonicalVersion returns a timestamp in the format of stored versions. Clients may use another zone or precision.
func canonicalVersion(version string) string {
	if t, err := time.Parse(time.RFC3339Nano, version); err == nil {
		return definition.Timestamp(t)
	}
	return version
}

// appVersions serves the list of an app's versions, or one of them.
func (a *API) appVersions(w http.ResponseWriter, r *http.Request, id, version string) error {
	if r.Method != http.MethodGet {
		return only(w, http.MethodGet)
	}
	var def *definition.App
	var stamps []string
	var history []services.Version
	var lastStable int
	err := a.do(r, func(s *services.Scheduler, _ time.Time) (err error) {
		switch {
		case !a.visibleAsApp(r)(s.App(id)):
			return unknown(id)
		case version == "":
			stamps, history = versionsOf(s, id), s.History(id)
			lastStable = s.LastStableVersion(id)
		default:
			def, err = earlier(s, id, version)
		}
		return err
	})
	if err != nil {
		return err
	}
	if def != nil {
		return write(w, http.StatusOK, a.shown(r, def))
	}
	response := map[string]any{"versions": stamps}
	if slices.Contains(r.URL.Query()["embed"], "history") {
		if response["history"], err = describeHistory(history); err != nil {
			return err
		}
		if lastStable > 0 {
			response["lastStable"] = lastStable
		}
	}
	return write(w, http.StatusOK, response)
}

// versionsOf returns the versions of a service, newest first.
func versionsOf(s *services.Scheduler, id string) []string {
	out := []string{}
	for _, old := range s.Versions(id) {
		out = append(out, old.Version)
	}
	return out
}

func describeHistory(history []services.Version) (out []Version, err error) {
	out = make([]Version, len(history))
	for n, v := range history {
		out[n] = Version{Number: v.Number, Version: v.App.Version, Stable: v.Stable, Images: v.Images}
		if n+1 < len(history) {
			out[n].Changed, err = document.ChangedFields(unversioned(history[n+1].App), unversioned(v.App))
			if err != nil {
				return nil, err
			}
		}
	}
	return out, nil
}

// checkExpectedVersion implements the parameter expectVersion, a muster extension that prevents lost updates. The value
// is the timestamp or number of the current version of the service to change, or "none" if it must not exist yet.
func checkExpectedVersion(r *http.Request, s *services.Scheduler, u services.Update) error {
	want := r.URL.Query().Get("expectVersion")
	if want == "" {
		return nil
	}
	for _, id := range slices.Sorted(maps.Keys(u.Services)) {
		switch current, number := s.App(id), s.VersionNumber(id); {
		case want == "none" && current == nil:
		case want == "none":
			return refuse(http.StatusConflict, "service %s already exists", id)
		case current == nil:
			return refuse(http.StatusConflict, "service %s does not exist: it was deleted, or the id was edited", id)
		case current.Version != canonicalVersion(want) && strconv.Itoa(number) != want:
			return refuse(http.StatusConflict, "service %s was changed in the meantime, and is now at version %d",
				id, number)
		}
	}
	return nil
}
