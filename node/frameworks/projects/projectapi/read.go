package projectapi

import (
	"bytes"
	"cmp"
	"encoding/json"
	"maps"
	"net/http"
	"slices"
	"time"

	"muster/node/feature"
	"muster/node/frameworks/jobs"
	"muster/node/frameworks/projects"
	"muster/node/frameworks/services"
	"muster/offers/extension/composelabel"
)

// Heartbeat is how often a watch repeats an unchanged status.
const Heartbeat = 5 * time.Second

// List is the response of GET Path.
type List struct {
	Projects []Summary `json:"projects"`
}

// Summary describes a project in a list.
type Summary struct {
	Name    string            `json:"name"`
	Group   string            `json:"group"`
	Current int               `json:"current,omitempty"`
	Latest  *projects.Release `json:"latest,omitempty"` // nil until a project that has no record is changed
	Problem string            `json:"problem,omitempty"`
}

func (f *Feature) serveList(r *http.Request) (any, error) {
	l, err := f.currentLeader()
	if err != nil {
		return nil, err
	}
	byName, err := f.findLabeled(r)
	if err != nil {
		return nil, feature.WithDefaultStatus(err, http.StatusServiceUnavailable)
	}
	for _, v := range l.views() {
		if st := v.status; len(st.Releases) > 0 {
			byName[st.Name] = Summary{Current: st.Current, Latest: &st.Releases[0], Problem: st.Problem}
		}
	}

	list := List{Projects: []Summary{}}
	grant, _ := f.cfg.ACLs.Grant(feature.Principal(r)) // other principals have no group
	for _, name := range slices.Sorted(maps.Keys(byName)) {
		s := byName[name]
		s.Name = name
		s.Group = projects.Group(name)
		if grant.CoversGroup(s.Group) {
			list.Projects = append(list.Projects, s)
		}
	}
	return list, nil
}

// findLabeled returns the projects that the labels of services and jobs name. Some may have no record yet.
func (f *Feature) findLabeled(r *http.Request) (map[string]Summary, error) {
	found := map[string]Summary{}
	add := func(id string, labels map[string]string) {
		name := labels[composelabel.Project]
		if name != "" && labels[composelabel.Stopped] == "" && projects.CheckName(name) == nil && projects.InGroup(name, id) {
			found[name] = Summary{}
		}
	}

	err := f.cfg.Services.Do(r.Context(), func(s *services.Scheduler, _ time.Time) error {
		for _, a := range s.Definitions(false) {
			add(a.ID, a.Labels)
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	err = f.cfg.Jobs.Do(r.Context(), func(s *jobs.Scheduler, _ time.Time) error {
		for id := range s.Templates(false) {
			add(id, s.Definition(id).Labels)
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	return found, nil
}

func serveRead(r *request) error {
	switch {
	case r.action == "diff":
		return serveDiff(r)
	case r.action == "revision":
		if v := r.leader.view(r.name); v != nil {
			return feature.WriteJSON(r.w, v.status.Revision)
		}
		return feature.WriteJSON(r.w, 0)
	case r.action != "":
		return r.errUnknownAction()
	case r.URL.Query().Get("watch") == "true":
		return serveWatch(r)
	}

	if v := r.leader.view(r.name); v != nil {
		return feature.WriteJSON(r.w, v.status)
	}
	p, _, err := r.adoptCopy()
	if err != nil {
		return err
	}
	return feature.WriteJSON(r.w, p.Status(time.Now()))
}

// adoptCopy returns a project that has no record as its next operation would find it.
func (r *request) adoptCopy() (*projects.Project, projects.Cluster, error) {
	c, err := r.leader.observe(r.Context(), r.name, nil)
	if err != nil {
		return nil, c, err
	}
	p := projects.New(r.name)
	if !p.Adopt(time.Now(), c) {
		return nil, c, r.errUnknownProject()
	}
	return p, c, nil
}

func serveDiff(r *request) error {
	if r.isReadOnly(r.leader.cfg.ACLs) {
		return feature.Errorf(http.StatusForbidden, "the differences contain definitions, which only deployers may read")
	}
	from, err := r.number("from")
	if err != nil {
		return err
	}
	to, err := r.number("to")
	if err != nil {
		return err
	}

	var diff *projects.Diff
	compare := func(p *projects.Project, c projects.Cluster) (err error) {
		diff, err = p.Diff(c, *cmp.Or(from, new(int)), *cmp.Or(to, new(int)))
		return err
	}
	if r.leader.view(r.name) != nil {
		err = r.leader.access(r.Context(), r.name, compare)
	} else {
		var p *projects.Project
		var c projects.Cluster
		if p, c, err = r.adoptCopy(); err == nil {
			err = compare(p, c)
		}
	}
	if err != nil {
		return err
	}
	return feature.WriteJSON(r.w, diff)
}

// serveWatch writes a line with the project's status whenever that changes. It ends with the project's record, and with
// the leader's term.
func serveWatch(r *request) error {
	v := r.leader.view(r.name)
	if v == nil {
		return r.errUnknownProject()
	}
	r.w.Header().Set("Content-Type", "application/x-ndjson")
	r.w.Header().Set("Cache-Control", "no-store")
	heartbeat := time.NewTicker(Heartbeat)
	defer heartbeat.Stop()

	var written []byte
	for ; v != nil; v = r.leader.view(r.name) {
		line, err := json.Marshal(v.status)
		if err != nil {
			return err
		}
		if !bytes.Equal(line, written) {
			if _, err := feature.DeadlineWriter(r.w).Write(append(line, '\n')); err != nil {
				return nil // the client has left
			}
			if http.NewResponseController(r.w).Flush() != nil {
				return nil
			}
			written = line
		}

		select {
		case <-v.replaced:
		case <-heartbeat.C:
			written = nil
		case <-r.Context().Done():
			return nil
		case <-r.leader.ended:
			return nil
		}
		if g, isUser := r.leader.cfg.ACLs.Grant(r.caller.Principal); g != r.grant || isUser != r.caller.IsUser {
			return nil // the client's next request is authorized again
		}
	}
	return nil
}
