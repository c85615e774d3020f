package marathon

import (
	"maps"
	"net/http"
	"strings"
	"time"

	"muster/node/frameworks/definition"
	"muster/node/frameworks/services"
)

// groups serves /v2/groups and everything below it.
func (a *API) groups(w http.ResponseWriter, r *http.Request) error {
	id := "/" + strings.Trim(r.PathValue("rest"), "/")
	owner, resource, name := subResource("/"+id, "versions", "apps") // the added slash lets the root group match
	owner = definition.Path(owner, "/")
	_, err := time.Parse(time.RFC3339Nano, name)
	atVersion := resource == "versions" && err == nil
	switch r.Method {
	case http.MethodGet:
		switch {
		case atVersion:
			return a.showGroup(w, r, owner, canonicalVersion(name))
		case resource == "versions" && name == "":
			return a.groupVersions(w, r, owner)
		case resource == "apps" && name == "":
			return a.groupApps(w, r, owner)
		}
		return a.showGroup(w, r, id, "")
	case http.MethodPost, http.MethodPut, http.MethodPatch:
		if atVersion && r.Method == http.MethodPut { // marathon-python rolls back with a PUT to the version's URL
			return a.updateGroup(w, r, owner, map[string]any{"version": name})
		}
		raw, err := readObject(r)
		if err != nil {
			return err
		}
		asGroup := map[string]any{"groups": []any{}} // UnknownFields recognizes a group by its shape
		maps.Copy(asGroup, raw)
		warn(w, ignoredFields("", asGroup))
		if id, err = targetGroup(r, id, raw); err != nil {
			return err
		}
		return a.updateGroup(w, r, id, raw)
	case http.MethodDelete:
		return a.deleteGroup(w, r, id)
	}
	return only(w, http.MethodGet, http.MethodPost, http.MethodPut, http.MethodPatch, http.MethodDelete)
}

func unknownGroup(id string) error {
	return refuse(http.StatusNotFound, "Group '%s' does not exist", id)
}

func unknownGroupVersion(id, version string) error {
	return refuse(http.StatusNotFound, "Group '%s' does not exist in version %s", id, version)
}

// groupStatus returns a group and its members, either in their current state or at an earlier version.
func (a *API) groupStatus(r *http.Request, id, version string) (st services.GroupStatus, err error) {
	err = a.do(r, func(s *services.Scheduler, now time.Time) error {
		var exists bool
		if version != "" {
			if st, exists = s.GroupAt(id, version); !exists {
				return unknownGroupVersion(id, version)
			}
		} else if st, exists = s.GroupStatus(now, id); !exists {
			return unknownGroup(id)
		}
		for i, one := range st.Services {
			st.Services[i].App = a.shown(r, one.App)
		}
		return nil
	})
	return st, err
}

func (a *API) showGroup(w http.ResponseWriter, r *http.Request, id, version string) error {
	st, err := a.groupStatus(r, id, version)
	if err != nil {
		return err
	}
	return write(w, http.StatusOK, groupViewOf(r, id, st))
}

// groupApps serves the apps of a group and of all its subgroups.
func (a *API) groupApps(w http.ResponseWriter, r *http.Request, id string) error {
	st, err := a.groupStatus(r, id, "")
	if err != nil {
		return err
	}
	out, e := []App{}, embedsOf(r)
	for _, one := range st.Services {
		if one.App.Pod == nil {
			out = append(out, viewOf(one, e))
		}
	}
	return write(w, http.StatusOK, out)
}

func (a *API) groupVersions(w http.ResponseWriter, r *http.Request, id string) error {
	versions := []string{}
	if err := a.do(r, func(s *services.Scheduler, _ time.Time) error {
		versions = append(versions, s.GroupVersions(id)...)
		if _, exists := s.Group(id); !exists {
			return unknownGroup(id)
		}
		return nil
	}); err != nil {
		return err
	}
	return write(w, http.StatusOK, versions)
}

func (a *API) deleteGroup(w http.ResponseWriter, r *http.Request, id string) error {
	return a.deploy(w, r, func(s *services.Scheduler, _ time.Time) (services.Update, error) {
		if err := a.checkTarget(r, id, false); err != nil {
			return services.Update{}, err
		}
		if _, exists := s.Group(id); !exists {
			return services.Update{}, unknownGroup(id)
		}
		b := newUpdateBuilder(s)
		b.obsoleteGroups = []string{id}
		return b.update()
	})
}

// targetGroup returns the ID of the group that a request changes. As in Marathon, the ID in the request body is
// relative to the ID in the URL.
func targetGroup(r *http.Request, urlID string, raw map[string]any) (string, error) {
	if raw["id"] == nil {
		return urlID, nil
	}
	name, ok := raw["id"].(string)
	if !ok {
		return "", invalid("/id", "expecting a string")
	}
	id := definition.Path(name, urlID+"/")
	switch {
	case r.Method == http.MethodPost:
	case refersTo(name, urlID):
		return urlID, nil // Marathon would create /g/g for PUT /v2/groups/g with the id "g"
	case !services.Within(id, urlID):
		return "", invalid("/id", "%.300q is outside the group in the URL, %s", name, urlID)
	}
	return id, nil
}

// updateGroup serves POST, PUT and PATCH of a group.
func (a *API) updateGroup(w http.ResponseWriter, r *http.Request, id string, raw map[string]any) error {
	return a.submit(w, r, func(s *services.Scheduler, _ time.Time) (u services.Update, err error) {
		if err := a.checkTarget(r, id, raw["scaleBy"] == nil || a.coversMembers(r, s, id)); err != nil {
			return services.Update{}, err
		}
		switch _, exists := s.Group(id); {
		case r.Method == http.MethodPatch && !exists:
			return u, unknownGroup(id)
		case r.Method == http.MethodPost && exists && id != "/":
			return u, refuse(http.StatusConflict, "Group %s is already created. Use PUT to change this group.", id)
		case r.Method == http.MethodPost && s.App(id) != nil:
			return u, refuse(http.StatusConflict, "An app with the path %s already exists.", id)
		}
		b := newUpdateBuilder(s)
		version, rollsBack := raw["version"].(string)
		switch {
		case rollsBack && hasOnly(raw, "id", "version"):
			u, known := s.RollbackUpdate(id, canonicalVersion(version))
			if !known {
				return u, unknownGroupVersion(id, version)
			}
			return u, nil
		case raw["scaleBy"] != nil && hasOnly(raw, "id", "scaleBy"):
			if _, exists := s.Group(id); !exists {
				return u, unknownGroup(id)
			}
			b.scaleGroup(id, raw["scaleBy"])
		default:
			b.addGroup("", id, raw)
		}
		return b.update()
	}, func(done accepted) error {
		if r.Method != http.MethodPost {
			return writeDeployment(w, http.StatusOK, done.deployment)
		}
		w.Header().Set("Location", "/v2/groups"+id)
		return writeDeployment(w, http.StatusCreated, done.deployment)
	})
}
