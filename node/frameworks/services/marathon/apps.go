package marathon

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"time"

	"muster/node/frameworks/app"
	"muster/node/frameworks/services"
)

// apps is /v2/apps.
func (a *API) apps(w http.ResponseWriter, r *http.Request) error {
	switch r.Method {
	case http.MethodGet:
		return a.list(w, r)
	case http.MethodPost:
		return a.create(w, r)
	case http.MethodPut, http.MethodPatch:
		return a.changeSeveral(w, r)
	}
	return only(w, http.MethodGet, http.MethodPost, http.MethodPut, http.MethodPatch)
}

// app is /v2/apps/{id} and what is below it.
func (a *API) app(w http.ResponseWriter, r *http.Request) error {
	rest := strings.Trim(r.PathValue("rest"), "/")
	if rest == "" {
		return a.apps(w, r)
	}
	parts := strings.Split(rest, "/")
	for n, part := range parts {
		id, below := "/"+strings.Join(parts[:n], "/"), parts[n+1:]
		switch {
		case n == 0:
		case part == "restart" && len(below) == 0 && r.Method == http.MethodPost:
			return a.restart(w, r, id)
		case part == "tasks" && len(below) <= 1:
			return a.appTasks(w, r, id, strings.Join(below, ""))
		case part == "versions" && len(below) <= 1:
			return a.versions(w, r, id, strings.Join(below, ""))
		}
	}
	id := "/" + rest
	switch r.Method {
	case http.MethodGet:
		return a.show(w, r, id)
	case http.MethodPut, http.MethodPatch:
		return a.change(w, r, id)
	case http.MethodDelete:
		return a.apply(w, r, services.Change{id: nil}, flag(r, "force", true))
	}
	return only(w, http.MethodGet, http.MethodPut, http.MethodPatch, http.MethodDelete)
}

// list is GET /v2/apps.
func (a *API) list(w http.ResponseWriter, r *http.Request) error {
	q := r.URL.Query()
	selects, err := parseSelector(q.Get("label"))
	if err != nil {
		return refuse(http.StatusBadRequest, "label: %v", err)
	}
	wanted := func(d *app.App) bool {
		return shown(r, d) && strings.Contains(d.ID, q.Get("id")) && strings.Contains(strings.ToLower(d.Cmd), strings.ToLower(q.Get("cmd"))) && selects(d.Labels)
	}
	var list []services.Status
	if err := a.do(r, func(s *services.Scheduler, now time.Time) error {
		list = s.Services(now, func(id string) bool { return wanted(s.App(id)) })
		return nil
	}); err != nil {
		return err
	}
	out := make([]App, 0, len(list))
	for _, st := range list {
		out = append(out, viewOf(st, embedsOf(r)))
	}
	return write(w, http.StatusOK, map[string]any{"apps": out})
}

// status reads one service, or those below a group for {group}/*.
func (a *API) status(r *http.Request, id string) (list []services.Status, err error) {
	group, several := strings.CutSuffix(id, "/*")
	err = a.do(r, func(s *services.Scheduler, now time.Time) error {
		list = s.Services(now, func(other string) bool {
			return shown(r, s.App(other)) && (other == id || several && strings.HasPrefix(other, group+"/"))
		})
		if len(list) == 0 && !several {
			return unknown(id)
		}
		return nil
	})
	return list, err
}

// shown: a service is there for who asks for apps. Pods are if the query says pods=true, as Marathon's does not.
func shown(r *http.Request, d *app.App) bool {
	return d != nil && (d.Pod == nil || flag(r, "pods", false))
}

func unknown(id string) error {
	return refuse(http.StatusNotFound, "App '%s' does not exist", id)
}

func (a *API) show(w http.ResponseWriter, r *http.Request, id string) error {
	list, err := a.status(r, id)
	if err != nil {
		return err
	}
	all := embeds{tasks: true, failure: true, readiness: true}
	if !strings.HasSuffix(id, "/*") {
		return write(w, http.StatusOK, map[string]any{"app": viewOf(list[0], all)})
	}
	out := []App{}
	for _, st := range list {
		out = append(out, viewOf(st, all))
	}
	return write(w, http.StatusOK, map[string]any{"*": out})
}

// create is POST /v2/apps.
func (a *API) create(w http.ResponseWriter, r *http.Request) error {
	body, err := readBody(r)
	if err != nil {
		return err
	}
	f, err := app.Parse(body)
	if err != nil {
		return err
	}
	next, err := f.New()
	if err != nil {
		return err
	}
	var view App
	if err := a.do(r, func(s *services.Scheduler, now time.Time) error {
		if s.App(next.ID) != nil {
			return refuse(http.StatusConflict, "An app with id [%s] already exists.", next.ID)
		}
		d, err := a.carryOut(r, s, now, services.Change{next.ID: next}, flag(r, "force", false))
		if err != nil {
			return err
		}
		w.Header().Set("Marathon-Deployment-Id", d.ID)
		view = viewOf(services.Status{App: s.App(next.ID), Deployment: d.ID}, embeds{tasks: true})
		return nil
	}); err != nil {
		return err
	}
	w.Header().Set("Location", "/v2/apps"+next.ID)
	return write(w, http.StatusCreated, view)
}

// change is PUT or PATCH of one app.
func (a *API) change(w http.ResponseWriter, r *http.Request, id string) error {
	body, err := readBody(r)
	if err != nil {
		return err
	}
	merge := r.Method == http.MethodPatch || flag(r, "partialUpdate", true)
	created := false
	var d *services.Deployment
	err = a.do(r, func(s *services.Scheduler, now time.Time) error {
		created = s.App(id) == nil
		if created && r.Method == http.MethodPatch {
			return unknown(id)
		}
		if !created && !shown(r, s.App(id)) {
			return refuse(http.StatusConflict, "'%s' is a pod: use /v2/pods", id)
		}
		next, err := definition(s, id, body, merge)
		if err != nil {
			return err
		}
		d, err = a.carryOut(r, s, now, services.Change{id: next}, flag(r, "force", false))
		return err
	})
	if err != nil {
		return err
	}
	if created {
		w.Header().Set("Location", "/v2/apps"+id)
		return deployed(w, http.StatusCreated, d)
	}
	return deployed(w, http.StatusOK, d)
}

// definition is what a body makes of an app: it may name an earlier version, or only some fields.
func definition(s *services.Scheduler, id string, body []byte, merge bool) (*app.App, error) {
	var raw map[string]any
	if err := json.Unmarshal(body, &raw); err != nil {
		return nil, fmt.Errorf("%w: %w", app.ErrSyntax, err)
	}
	if version, ok := raw["version"].(string); ok && len(raw) == 1 {
		return earlier(s, id, version)
	}
	if old := s.App(id); app.IsPod(raw) || old != nil && old.Pod != nil {
		return podDefinition(old, id, raw)
	}
	f, err := app.FieldsOf(raw)
	if err != nil {
		return nil, err
	}
	if other, ok := f["id"].(string); ok && app.Path(other, id[:strings.LastIndex(id, "/")+1]) != id {
		return nil, app.Errors{{Path: "/id", Errors: []string{fmt.Sprintf("%s is not %s", other, id)}}}
	}
	f["id"] = id
	if old := s.App(id); old != nil && merge {
		return f.Merge(old)
	}
	return f.New()
}

// earlier is a definition that an app had.
func earlier(s *services.Scheduler, id, version string) (*app.App, error) {
	for _, old := range s.Versions(id) {
		if sameTime(old.Version, version) {
			return old, nil
		}
	}
	if s.App(id) == nil {
		return nil, unknown(id)
	}
	return nil, refuse(http.StatusNotFound, "App '%s' has no version %s", id, version)
}

func sameTime(a, b string) bool {
	x, errA := time.Parse(time.RFC3339Nano, a)
	y, errB := time.Parse(time.RFC3339Nano, b)
	return a == b || errA == nil && errB == nil && x.Equal(y)
}

// changeSeveral is PUT or PATCH /v2/apps: an array, changed by one deployment. Unlike Marathon's it may hold pods and groups.
func (a *API) changeSeveral(w http.ResponseWriter, r *http.Request) error {
	body, err := readBody(r)
	if err != nil {
		return err
	}
	var list []json.RawMessage
	if err := json.Unmarshal(body, &list); err != nil {
		return fmt.Errorf("%w: %w", app.ErrSyntax, err)
	}
	var d *services.Deployment
	var steps []Step
	dry := flag(r, "dryRun", false)
	err = a.do(r, func(s *services.Scheduler, now time.Time) error {
		g := groupChange{s: s, now: now, apps: services.Change{}, groups: map[string]services.Group{}}
		c := g.apps
		for _, one := range list {
			var raw map[string]any
			if err := json.Unmarshal(one, &raw); err != nil {
				return fmt.Errorf("%w: %w", app.ErrSyntax, err)
			}
			name, _ := raw["id"].(string)
			if name == "" {
				return app.Errors{{Path: "/id", Errors: []string{"must not be empty"}}}
			}
			id := app.Path(name, "/")
			if isGroup(raw) {
				if err := g.read(id, raw); err != nil {
					return err
				}
				continue
			}
			if s.App(id) == nil && r.Method == http.MethodPatch {
				return unknown(id)
			}
			next, err := definition(s, id, one, r.Method == http.MethodPatch || flag(r, "partialUpdate", true))
			if err != nil {
				return err
			}
			c[id] = next
		}
		if dry {
			steps, err = g.plan()
			return err
		}
		d, err = a.carryOutGroups(r, s, now, g)
		return err
	})
	if err != nil {
		return err
	}
	if dry {
		return write(w, http.StatusOK, map[string]any{"steps": steps})
	}
	return deployed(w, http.StatusOK, d)
}

// apply carries out a change that needs no definition.
func (a *API) apply(w http.ResponseWriter, r *http.Request, c services.Change, force bool) error {
	var d *services.Deployment
	err := a.do(r, func(s *services.Scheduler, now time.Time) (err error) {
		for id := range c {
			if !shown(r, s.App(id)) {
				return unknown(id)
			}
		}
		d, err = a.carryOut(r, s, now, c, force)
		return err
	})
	if err != nil {
		return err
	}
	return deployed(w, http.StatusOK, d)
}

func (a *API) restart(w http.ResponseWriter, r *http.Request, id string) error {
	var d *services.Deployment
	err := a.do(r, func(s *services.Scheduler, now time.Time) (err error) {
		old := s.App(id)
		if !shown(r, old) {
			return unknown(id)
		}
		d, err = a.carryOut(r, s, now, services.Change{id: services.Restarted(old)}, flag(r, "force", false))
		return err
	})
	if err != nil {
		return err
	}
	return deployed(w, http.StatusOK, d)
}

// versions are the definitions that an app had, or one of them.
func (a *API) versions(w http.ResponseWriter, r *http.Request, id, version string) error {
	if r.Method != http.MethodGet {
		return only(w, http.MethodGet)
	}
	var list []*app.App
	err := a.do(r, func(s *services.Scheduler, _ time.Time) error {
		if list = s.Versions(id); !shown(r, s.App(id)) {
			return unknown(id)
		}
		if version == "" {
			return nil
		}
		one, err := earlier(s, id, version)
		list = []*app.App{one}
		return err
	})
	if err != nil {
		return err
	}
	if version != "" {
		return write(w, http.StatusOK, list[0])
	}
	var stamps []string
	for _, old := range list {
		stamps = append(stamps, old.Version)
	}
	return write(w, http.StatusOK, map[string]any{"versions": stamps})
}

var errSelector = errors.New("expecting a, a==b, a!=b, a in (x,y) or a notin (x,y), with commas between")
