package marathon

import (
	"cmp"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"
	"time"

	"muster/node/frameworks/definition"
	"muster/node/frameworks/document"
	"muster/node/frameworks/services"
	"muster/node/frameworks/storage"
	"muster/offers/extension/composelabel"
	"muster/offers/registry/gate"
)

// apps serves /v2/apps.
func (a *API) apps(w http.ResponseWriter, r *http.Request) error {
	switch r.Method {
	case http.MethodGet:
		return a.listApps(w, r)
	case http.MethodPost:
		return a.createApp(w, r)
	case http.MethodPut, http.MethodPatch:
		if document.IsYAML(r) {
			return a.updateAppsFromYAML(w, r)
		}
		return a.updateApps(w, r)
	case http.MethodDelete: // a muster extension; Marathon does not have it
		return a.deleteApps(w, r, r.URL.Query()["id"])
	}
	return only(w, http.MethodGet, http.MethodPost, http.MethodPut, http.MethodPatch, http.MethodDelete)
}

// app serves /v2/apps/{id} and its sub-resources.
func (a *API) app(w http.ResponseWriter, r *http.Request) error {
	id := "/" + strings.Trim(r.PathValue("rest"), "/")
	if id == "/" {
		return a.apps(w, r)
	}
	actions := []string{"promote", "pause", "resume", "rebalance"}
	if owner, action, name := subResource(id, actions...); r.Method == http.MethodPost && name == "" {
		switch action {
		case "pause":
			return a.changeUpdate(w, r, action, owner, (*services.Scheduler).PauseRollout)
		case "resume":
			return a.changeUpdate(w, r, action, owner, (*services.Scheduler).ResumeRollout)
		case "promote":
			return a.promoteApp(w, r, owner)
		case "rebalance":
			return a.rebalanceApp(w, r, owner)
		}
	}
	owner, resource, name := subResource(id, "tasks", "versions", "restart")
	if name != "" { // a stored service may have an ID such as /x/tasks/worker
		if err := a.do(r, func(s *services.Scheduler, _ time.Time) error {
			if s.App(id) != nil || r.Method == http.MethodPut {
				resource = ""
			}
			return nil
		}); err != nil {
			return err
		}
	}
	switch {
	case resource == "tasks":
		return a.appTasks(w, r, owner, name)
	case resource == "versions":
		return a.appVersions(w, r, owner, name)
	case resource == "restart" && name == "" && r.Method == http.MethodPost:
		return a.restartApp(w, r, owner)
	case r.Method == http.MethodGet:
		return a.showApp(w, r, id)
	case r.Method == http.MethodPut || r.Method == http.MethodPatch:
		return a.updateApp(w, r, id)
	case r.Method == http.MethodDelete:
		return a.deleteApps(w, r, []string{id})
	}
	return only(w, http.MethodGet, http.MethodPut, http.MethodPatch, http.MethodDelete)
}

// subResource splits a path of the form OWNER/RESOURCE or OWNER/RESOURCE/NAME. It returns empty strings if the path has
// neither form.
func subResource(path string, resources ...string) (owner, resource, name string) {
	at := strings.LastIndex(path, "/")
	for _, resource := range resources {
		if owner, ok := strings.CutSuffix(path, "/"+resource); ok && owner != "" {
			return owner, resource, ""
		}
	}
	for _, resource := range resources {
		if owner, ok := strings.CutSuffix(path[:at], "/"+resource); ok && owner != "" {
			return owner, resource, path[at+1:]
		}
	}
	return "", "", ""
}

// listApps serves GET /v2/apps.
func (a *API) listApps(w http.ResponseWriter, r *http.Request) error {
	q := r.URL.Query()
	selects, err := parseSelector(strings.Join(q["label"], ","))
	if err != nil {
		return refuse(http.StatusBadRequest, "label: %v", err)
	}
	visible, cmd := a.visibleAsApp(r), strings.ToLower(q.Get("cmd"))
	exactIDs := slices.Sorted(slices.Values(q["exactId"])) // a muster extension
	var list []serviceFacts
	e := embedsOf(r)
	if err := a.do(r, func(s *services.Scheduler, now time.Time) error {
		matches := s.Services(now, func(id string) bool {
			if _, named := slices.BinarySearch(exactIDs, id); !named && len(exactIDs) > 0 {
				return false
			}
			d := s.App(id)
			if !visible(d) || !strings.Contains(id, q.Get("id")) {
				return false
			}
			if q.Has("cmd") || q.Has("label") { // a filter must not reveal masked values
				d = a.shown(r, d)
			}
			return strings.Contains(strings.ToLower(d.Cmd), cmd) && selects(d.Labels)
		})
		for _, st := range matches {
			list = append(list, factsOf(s, now, st, e))
		}
		return nil
	}); err != nil {
		return err
	}
	return write(w, http.StatusOK, map[string]any{"apps": a.assessedViews(r, list, e)})
}

// visibleAsApp returns a predicate that reports whether a definition is listed under /v2/apps. Pods are listed only
// with pods=true, a muster extension.
func (a *API) visibleAsApp(r *http.Request) func(*definition.App) bool {
	pods, g := flag(r, "pods", false), a.grant(r)
	return func(d *definition.App) bool {
		return d != nil && (d.Pod == nil || pods) && g.Covers(d.ID)
	}
}

// status returns one app, or for an ID of the form GROUP/* all apps below the group.
func (a *API) status(r *http.Request, id string) (list []serviceFacts, err error) {
	visible, e := a.visibleAsApp(r), embedsOf(r)
	err = a.do(r, func(s *services.Scheduler, now time.Time) error {
		ids := []string{id}
		if group, ok := strings.CutSuffix(id, "/*"); ok {
			ids, _ = s.GroupMembers(definition.Path(group, "/"))
		} else if !visible(s.App(id)) {
			return unknown(id)
		}
		for _, id := range ids {
			if st, _ := s.Status(now, id); visible(st.App) {
				list = append(list, factsOf(s, now, st, e))
			}
		}
		return nil
	})
	return list, err
}

func unknown(id string) error {
	return refuse(http.StatusNotFound, "App '%s' does not exist", id)
}

func (a *API) showApp(w http.ResponseWriter, r *http.Request, id string) error {
	list, err := a.status(r, id)
	if err != nil {
		return err
	}
	e := embedsOf(r)
	e.tasks, e.failure, e.readiness = true, true, true
	views := a.assessedViews(r, list, e)
	if strings.HasSuffix(id, "/*") {
		return write(w, http.StatusOK, map[string]any{"*": views})
	}
	return write(w, http.StatusOK, map[string]any{"app": views[0]})
}

// createApp serves POST /v2/apps.
func (a *API) createApp(w http.ResponseWriter, r *http.Request) error {
	raw, err := readDefinition(w, r)
	if err != nil {
		return err
	}
	var next *definition.App
	return a.submit(w, r, func(s *services.Scheduler, _ time.Time) (_ services.Update, err error) {
		if next, err = parseService(s, raw, false); err != nil {
			return services.Update{}, err
		}
		if err := a.checkTarget(r, next.ID, false); err != nil {
			return services.Update{}, err
		}
		if s.App(next.ID) != nil {
			return services.Update{}, refuse(http.StatusConflict, "An app with id [%s] already exists.", next.ID)
		}
		return updateOf(next.ID, next), nil
	}, func(done accepted) error {
		w.Header().Set("Location", "/v2/apps"+next.ID)
		st := services.Status{App: done.after[next.ID], Deployment: done.deployment.ID}
		return write(w, http.StatusCreated, viewOf(st, embeds{tasks: true}))
	})
}

// updateApp serves PUT and PATCH of one app.
func (a *API) updateApp(w http.ResponseWriter, r *http.Request, id string) error {
	raw, err := readDefinition(w, r)
	if err != nil {
		return err
	}
	return a.submit(w, r, func(s *services.Scheduler, _ time.Time) (services.Update, error) {
		old := s.App(id)
		isGroupVolume := storage.IsGroupVolume(id) && s.Storage().App(id) != nil
		if old == nil && r.Method == http.MethodPatch || isGroupVolume {
			return services.Update{}, unknown(id)
		}
		if old != nil && !a.visibleAsApp(r)(old) {
			return services.Update{}, refuse(http.StatusConflict, "'%s' is a pod: use /v2/pods", id)
		}
		next, err := buildDefinition(s, id, raw, merges(r))
		return updateOf(id, next), err
	}, func(done accepted) error {
		if done.before[id] != nil {
			return writeDeployment(w, http.StatusOK, done.deployment)
		}
		w.Header().Set("Location", "/v2/apps"+id)
		return writeDeployment(w, http.StatusCreated, done.deployment)
	})
}

// merges reports whether a request holds only the fields to change, instead of complete definitions.
func merges(r *http.Request) bool {
	return r.Method == http.MethodPatch || flag(r, "partialUpdate", true)
}

// buildDefinition builds a service definition from the decoded request body raw. The body either names an earlier version or
// holds a definition. If merge is set, the fields in the body are merged into the current definition.
func buildDefinition(s *services.Scheduler, id string, raw map[string]any, merge bool) (*definition.App, error) {
	old := s.App(id)
	version, rollsBack := raw["version"].(string)
	rollsBack = rollsBack && hasOnly(raw, "id", "version")
	if !rollsBack && (definition.IsPod(raw) || old != nil && old.Pod != nil) {
		return podDefinition(s, id, raw)
	}
	if other, ok := raw["id"].(string); ok && !refersTo(other, id) {
		return nil, invalid("/id", "%.300q does not match the ID in the URL, %s", other, id)
	}
	if rollsBack {
		return earlier(s, id, version)
	}
	f, err := definition.FieldsOf(raw)
	if err != nil {
		return nil, err
	}
	f["id"] = id
	if old != nil && merge {
		if old.NetworkMode() == definition.HostNetwork && f.MapsPortsWithoutNetwork() {
			return nil, errMappingsOnHost(id)
		}
		return f.Merge(old)
	}
	if version != "" {
		f["version"] = version // parseService validates the fields again, and must still recognize an API response
	}
	return parseService(s, f, false)
}

// refersTo reports whether the ID in a request body refers to the same service as the ID in the URL. The body's ID may
// be relative to the root or to the service's group.
func refersTo(name, id string) bool {
	return definition.Path(name, "/") == id || definition.Path(name, services.Parent(id)+"/") == id
}

// updateApps serves PUT and PATCH /v2/apps, which update an array of definitions in one deployment. Unlike in Marathon,
// the array may hold pods and groups.
func (a *API) updateApps(w http.ResponseWriter, r *http.Request) error {
	list, err := readDefinitions(w, r)
	if err != nil {
		return err
	}
	merge := merges(r)
	return a.deploy(w, r, func(s *services.Scheduler, _ time.Time) (services.Update, error) {
		b := newUpdateBuilder(s)
		b.callerGroup = a.grant(r).Group
		rejected := map[string]error{}
		for n, raw := range list {
			name, _ := raw["id"].(string)
			id := definition.Path(name, "/")
			if err := a.checkTarget(r, id, name == "" || IsGroup(raw)); err != nil {
				return services.Update{}, err
			}
			switch {
			case name == "":
				b.fail("/id", "must not be empty")
			case IsGroup(raw):
				b.addGroup("", id, raw)
			case s.App(id) == nil && r.Method == http.MethodPatch:
				return services.Update{}, unknown(id)
			default:
				if !merge {
					raw = withBridgePorts(s, b.callerGroup, id, raw)
				}
				next, err := buildDefinition(s, id, raw, merge)
				if err != nil {
					rejected[id] = err
				}
				if next != nil {
					b.setService(fmt.Sprintf("/(%d)", n), id, next)
				}
			}
		}

		u, err := b.update()
		if err != nil || len(rejected) > 0 {
			return u, definition.Join(err, a.collectErrors(r, s, b.services, rejected))
		}
		if err := rejectImplicitWipe(s, u); err != nil {
			return u, cmp.Or(a.confineUpdate(r, s, u), err) // err may name a service of another group
		}
		if err := rejectOldComposeCLI(s, u); err != nil {
			return u, cmp.Or(a.confineUpdate(r, s, u), err)
		}
		u.Pull = flag(r, "pull", false)
		return u, nil
	})
}

// rejectOldComposeCLI rejects the definitions with which an old `compose up` would recreate the containers of a current
// project, and delete their files. Its requests do not name its release, but its definitions lack the edition.
func rejectOldComposeCLI(s *services.Scheduler, u services.Update) error {
	isCurrent := func(a *definition.App) bool { return a.Labels[composelabel.Edition] == composelabel.CurrentEdition }
	for _, id := range slices.Sorted(maps.Keys(u.Services)) {
		old, next := s.App(id), u.Services[id]
		if old != nil && next != nil && next.Labels[composelabel.Project] != "" && isCurrent(old) && !isCurrent(next) {
			return invalid("/labels", "a newer CLI has deployed %s: replace this CLI with that of %s", id, gate.CurrentRelease)
		}
	}
	return nil
}

// rejectImplicitWipe rejects an update that would delete a service with persistent volumes. This protects users of
// `muster service run`, which sends its files to /v2/apps. Omitting a service from a group's file must not destroy that
// service's data.
func rejectImplicitWipe(s *services.Scheduler, u services.Update) error {
	for _, id := range slices.Sorted(maps.Keys(u.Services)) {
		if u.Services[id] == nil && s.App(id).IsResident() {
			return invalid("/apps", "%s has persistent volumes and is missing from its group: add it, or delete it "+
				"and its data first with `muster service rm --wipe %[1]s`", id)
		}
	}
	return nil
}

// deleteApps deletes services in one deployment. As in Marathon, force defaults to true.
func (a *API) deleteApps(w http.ResponseWriter, r *http.Request, ids []string) error {
	if len(ids) == 0 {
		return refuse(http.StatusBadRequest, "name the apps to delete, as in ?id=/a&id=/b")
	}
	visible := a.visibleAsApp(r)
	return a.deploy(w, r, func(s *services.Scheduler, _ time.Time) (services.Update, error) {
		u := services.Update{Services: services.Change{}, Force: flag(r, "force", true)}
		for _, id := range ids {
			if id = definition.Path(id, "/"); !visible(s.App(id)) {
				return u, unknown(id)
			}
			u.Services[id] = nil
		}
		return u, nil
	})
}

func (a *API) restartApp(w http.ResponseWriter, r *http.Request, id string) error {
	return a.deploy(w, r, func(s *services.Scheduler, _ time.Time) (services.Update, error) {
		if !a.visibleAsApp(r)(s.App(id)) {
			return services.Update{}, unknown(id)
		}
		u := updateOf(id, services.WithRestart(s.App(id)))
		u.Pull = flag(r, "pull", false)
		return u, nil
	})
}
