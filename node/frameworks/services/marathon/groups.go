package marathon

import (
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"math"
	"net/http"
	"slices"
	"strings"
	"time"

	"muster/node/frameworks/app"
	"muster/node/frameworks/services"
)

// Group is one with all that is below it.
type Group struct {
	ID           string        `json:"id"`
	Dependencies []string      `json:"dependencies"`
	Version      string        `json:"version"`
	Apps         []App         `json:"apps"`
	Pods         []app.PodForm `json:"pods"`
	Groups       []*Group      `json:"groups"`
	EnforceRole  bool          `json:"enforceRole,omitempty"` // marathon-python knows no such field
}

// tree builds a group of its services, and nil if there is none.
func tree(id string, list []services.Status, groups map[string]services.Group, e embeds) *Group {
	g := &Group{
		ID: id, Dependencies: append([]string{}, groups[id].Dependencies...), EnforceRole: groups[id].EnforceRole,
		Apps: []App{}, Pods: []app.PodForm{}, Groups: []*Group{},
	}
	_, known := groups[id]
	below, prefix := map[string][]services.Status{}, strings.TrimSuffix(id, "/")+"/"
	for other := range groups {
		if name, ok := strings.CutPrefix(other, prefix); ok && name != "" && app.CheckGroupID(other) == "" {
			below[prefix+strings.Split(name, "/")[0]] = nil
		}
	}
	for _, st := range list {
		name, rest, deeper := strings.Cut(strings.TrimPrefix(st.App.ID, prefix), "/")
		deeper = deeper && services.Parent(st.App.ID) != id
		g.Version = max(g.Version, st.App.Version)
		if !deeper && st.App.Pod != nil {
			g.Pods = append(g.Pods, st.App.PodForm())
		} else if !deeper {
			g.Apps = append(g.Apps, viewOf(st, e))
		} else if rest != "" {
			below[prefix+name] = append(below[prefix+name], st)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(below)) {
		g.Groups = append(g.Groups, tree(name, below[name], groups, e))
	}
	if id != "/" && !known && len(list) == 0 && len(below) == 0 {
		return nil
	}
	return g
}

// groups is /v2/groups and what is below it.
func (a *API) groups(w http.ResponseWriter, r *http.Request) error {
	rest := strings.Trim(r.PathValue("rest"), "/")
	parts := strings.Split(rest, "/")
	if n := len(parts); r.Method == http.MethodGet && n > 0 {
		switch {
		case parts[n-1] == "versions":
			return a.groupVersions(w, r, "/"+strings.Join(parts[:n-1], "/"))
		case parts[n-1] == "apps":
			g, err := a.readGroup(r, "/"+strings.Join(parts[:n-1], "/"))
			if err != nil {
				return err
			}
			return write(w, http.StatusOK, g.Apps)
		}
	}
	if n := len(parts); n > 1 && parts[n-2] == "versions" && r.Method == http.MethodPut { // marathon-python goes back so
		r.Body = io.NopCloser(strings.NewReader(fmt.Sprintf(`{"version":%q}`, parts[n-1])))
		return a.changeGroup(w, r, "/"+strings.Join(parts[:n-2], "/"))
	}
	id := "/" + rest
	switch r.Method {
	case http.MethodGet:
		g, err := a.readGroup(r, id)
		if err != nil {
			return err
		}
		if g.Version == "" {
			g.Version = app.Timestamp(time.Unix(0, 0))
		}
		return write(w, http.StatusOK, g)
	case http.MethodPost, http.MethodPut, http.MethodPatch:
		return a.changeGroup(w, r, id)
	case http.MethodDelete:
		return a.deleteGroup(w, r, id)
	}
	return only(w, http.MethodGet, http.MethodPost, http.MethodPut, http.MethodPatch, http.MethodDelete)
}

func (a *API) readGroup(r *http.Request, id string) (g *Group, err error) {
	err = a.do(r, func(s *services.Scheduler, now time.Time) error {
		g = tree(id, s.Services(now, func(other string) bool { return services.Within(other, id) && other != id }), s.Groups(), embedsOf(r))
		if g == nil {
			return refuse(http.StatusNotFound, "Group '%s' does not exist", id)
		}
		return nil
	})
	return g, err
}

func (a *API) groupVersions(w http.ResponseWriter, r *http.Request, id string) error {
	versions := []string{}
	if err := a.do(r, func(s *services.Scheduler, _ time.Time) error {
		versions = append(versions, s.GroupVersions(id)...)
		return nil
	}); err != nil {
		return err
	}
	return write(w, http.StatusOK, versions)
}

func (a *API) deleteGroup(w http.ResponseWriter, r *http.Request, id string) error {
	var d *services.Deployment
	if err := a.do(r, func(s *services.Scheduler, now time.Time) (err error) {
		if tree(id, s.Services(now, func(other string) bool { return services.Within(other, id) && other != id }), s.Groups(), embeds{}) == nil {
			return refuse(http.StatusNotFound, "Group '%s' does not exist", id)
		}
		c := services.Change{}
		for _, st := range s.Services(now, func(other string) bool { return services.Within(other, id) }) {
			c[st.App.ID] = nil
		}
		if d, err = a.carryOut(r, s, now, c, flag(r, "force", false)); err != nil {
			return err
		}
		for other := range s.Groups() {
			if services.Within(other, id) {
				s.SetGroup(other, services.Group{})
			}
		}
		return nil
	}); err != nil {
		return err
	}
	return deployed(w, http.StatusOK, d)
}

// groupChange is what a group's definition asks for.
type groupChange struct {
	s      *services.Scheduler
	now    time.Time
	apps   services.Change
	groups map[string]services.Group
	errs   app.Errors
}

// changeGroup is POST, PUT and PATCH of a group. What a definition does not mention stays; lists that it
// has are complete.
func (a *API) changeGroup(w http.ResponseWriter, r *http.Request, id string) error {
	body, err := readBody(r)
	if err != nil {
		return err
	}
	var raw map[string]any
	if err := json.Unmarshal(body, &raw); err != nil {
		return fmt.Errorf("%w: %w", app.ErrSyntax, err)
	}
	if named, ok := raw["id"].(string); ok {
		if id == "/" {
			id = app.Path(named, "/")
		} else if r.Method == http.MethodPost {
			id = app.Path(named, id+"/")
		}
	}
	var d *services.Deployment
	var steps []Step
	if err := a.do(r, func(s *services.Scheduler, now time.Time) (err error) {
		if r.Method == http.MethodPost && id != "/" && len(s.Services(now, func(other string) bool { return services.Within(other, id) })) > 0 {
			return refuse(http.StatusConflict, "Group %s is already created. Use PUT to change this group.", id)
		}
		c := groupChange{s: s, now: now, apps: services.Change{}, groups: map[string]services.Group{}}
		if err := c.read(id, raw); err != nil {
			return err
		}
		if flag(r, "dryRun", false) {
			steps, err = c.plan()
			return err
		}
		d, err = a.carryOutGroups(r, s, now, c)
		return err
	}); err != nil {
		return err
	}
	if d == nil {
		return write(w, http.StatusOK, map[string]any{"steps": steps})
	}
	if r.Method == http.MethodPost {
		w.Header().Set("Location", "/v2/groups"+id)
		return deployed(w, http.StatusCreated, d)
	}
	return deployed(w, http.StatusOK, d)
}

// carryOutGroups applies a change of services and of the groups that they are in.
func (a *API) carryOutGroups(r *http.Request, s *services.Scheduler, now time.Time, c groupChange) (*services.Deployment, error) {
	before := s.Groups()
	for id, g := range c.groups { // what the services depend on counts for their order
		s.SetGroup(id, g)
	}
	d, err := a.carryOut(r, s, now, c.apps, flag(r, "force", false))
	if err != nil {
		for id := range c.groups {
			s.SetGroup(id, before[id])
		}
	}
	return d, err
}

// plan is what carryOutGroups would do.
func (c groupChange) plan() ([]Step, error) {
	before := c.s.Groups()
	for id, g := range c.groups {
		c.s.SetGroup(id, g)
		defer c.s.SetGroup(id, before[id])
	}
	steps, err := c.s.Plan(c.apps)
	return stepsOf(steps), err
}

// isGroup: a definition is of a group and all below it.
func isGroup(raw map[string]any) bool {
	_, apps := raw["apps"].([]any)
	_, groups := raw["groups"].([]any)
	return apps || groups
}

func (c *groupChange) read(id string, raw map[string]any) error {
	if version, ok := raw["version"].(string); ok && raw["apps"] == nil && raw["groups"] == nil {
		back, known := c.s.Back(id, version)
		if !known {
			return refuse(http.StatusNotFound, "Group '%s' has no version %s", id, version)
		}
		c.apps = back
		return nil
	}
	if factor, ok := raw["scaleBy"].(float64); ok {
		for _, st := range c.s.Services(c.now, func(other string) bool { return services.Within(other, id) }) {
			next := *st.App
			next.Instances = int(math.Ceil(float64(next.Instances) * factor))
			c.apps[next.ID] = &next
		}
		return nil
	}
	c.readAll(id, raw)
	if len(c.errs) > 0 {
		return c.errs
	}
	return nil
}

// readAll takes a definition with all that is below it.
func (c *groupChange) readAll(id string, raw map[string]any) {
	if wrong := app.CheckGroupID(id); wrong != "" {
		c.fail("/id", wrong)
		return
	}
	prefix := strings.TrimSuffix(id, "/") + "/"
	if list, ok := raw["dependencies"].([]any); ok || raw["enforceRole"] != nil {
		g := services.Group{}
		for _, d := range list {
			g.Dependencies = append(g.Dependencies, app.Path(fmt.Sprint(d), prefix))
		}
		g.EnforceRole, _ = raw["enforceRole"].(bool)
		c.groups[id] = g
	}
	for _, kind := range []string{"apps", "pods"} {
		list, ok := raw[kind].([]any)
		if !ok {
			continue
		}
		for _, st := range c.s.Services(c.now, func(other string) bool {
			return strings.LastIndex(other, "/") == len(prefix)-1 && strings.HasPrefix(other, prefix)
		}) {
			if (st.App.Pod != nil) == (kind == "pods") {
				c.apps[st.App.ID] = nil
			}
		}
		for n, one := range list {
			c.readApp(fmt.Sprintf("/%s(%d)", kind, n), prefix, one)
		}
	}
	if list, ok := raw["groups"].([]any); ok {
		named := map[string]bool{}
		for n, one := range list {
			fields, _ := one.(map[string]any)
			name, _ := fields["id"].(string)
			if name == "" {
				c.fail(fmt.Sprintf("/groups(%d)/id", n), "must not be empty")
				continue
			}
			below := app.Path(name, prefix)
			named[below] = true
			c.readAll(below, fields)
		}
		for _, st := range c.s.Services(c.now, func(other string) bool { return strings.HasPrefix(other, prefix) }) {
			group, _, deeper := strings.Cut(strings.TrimPrefix(st.App.ID, prefix), "/")
			if deeper && !named[prefix+group] {
				c.apps[st.App.ID] = nil
			}
		}
	}
}

func (c *groupChange) readApp(path, prefix string, one any) {
	fields, ok := one.(map[string]any)
	if !ok {
		c.fail(path, "expecting an object")
		return
	}
	name, _ := fields["id"].(string)
	fields["id"] = app.Path(name, prefix)
	var next *app.App
	var err error
	if app.IsPod(fields) {
		next, err = app.PodOf(fields)
	} else if f, wrong := app.FieldsOf(fields); wrong != nil {
		err = wrong
	} else {
		next, err = f.New()
	}
	wrong, known := err.(app.Errors) // these functions return no other
	switch {
	case known:
		for _, e := range wrong {
			c.errs = append(c.errs, app.FieldError{Path: path + strings.TrimSuffix(e.Path, "/"), Errors: e.Errors})
		}
	case err != nil:
		c.fail(path, err.Error())
	default:
		c.apps[next.ID] = next
	}
}

func (c *groupChange) fail(path, why string) {
	c.errs = append(c.errs, app.FieldError{Path: path, Errors: []string{why}})
}
