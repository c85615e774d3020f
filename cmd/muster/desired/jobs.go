package desired

import (
	"cmp"
	"errors"
	"maps"
	"net/http"
	"net/url"
	"slices"

	"muster/cmd/muster/deffile"
	"muster/node/frameworks/document"
	"muster/node/frameworks/jobs"
)

const scheduledJobsPath = "/v0/scheduled-jobs"

var jobSchema = document.SchemaOf(jobs.FileSchema.ExpectsString, jobs.FileSchema.UnknownFields)

type jobStore struct {
	*session
	exists map[string]bool
}

func (s *session) jobKind() kind {
	return kind{noun: "job", dir: "jobs", schema: jobSchema, idField: "id", store: jobStore{s, map[string]bool{}}}
}

type listedJob struct {
	ID           string
	Labels       map[string]string
	Dependencies []jobs.Dependency
	ActiveRuns   []struct{}
}

func (s *session) listJobs() (list []listedJob, err error) {
	err = s.get("/v1/jobs?embed=activeRuns", &list)
	return list, err
}

func (s jobStore) list() (all []object, err error) {
	list, err := s.listJobs()
	for _, j := range list {
		o := object{id: j.ID, owner: ownerOf(j.ID, j.Labels)}
		if len(j.ActiveRuns) > 0 {
			o.keep = "it is running"
		}
		for _, other := range list {
			if slices.Contains(other.Dependencies, jobs.Dependency{ID: j.ID}) {
				o.usedBy = append(o.usedBy, "job "+other.ID)
			}
		}
		all, s.exists[j.ID] = append(all, o), true
	}
	return all, err
}

func (s jobStore) export(id string) (string, error) { return s.definitionText("job", id) }

func (s jobStore) plan(defs []definition) ([]change, error) {
	isNew := func(dependency any) bool {
		fields, _ := dependency.(map[string]any)
		return slices.ContainsFunc(defs, func(def definition) bool { return def.id == fields["id"] && !s.exists[def.id] })
	}
	return planEach(defs, func(def definition) (change, error) {
		// The leader would reject dependencies on the jobs that this plan creates.
		dependencies, _ := def.Fields["dependencies"].([]any)
		checked, postponed := maps.Clone(def.Fields), slices.ContainsFunc(dependencies, isNew)
		if postponed {
			checked["dependencies"] = slices.DeleteFunc(slices.Clone(dependencies), isNew)
		}
		c, err := s.dryRun(def.id, checked)
		if after, ok := c.After.(map[string]any); ok && postponed {
			after["dependencies"] = dependencies
		}
		c.request = def.Fields
		return c, cmp.Or(err, deffile.CheckSupported(s.cmd.Context(), s.nodes, def.Fields))
	})
}

// dryRun returns a job before and after an update, without default values.
func (s jobStore) dryRun(id string, fields map[string]any) (change, error) {
	type texts struct{ BeforeText, AfterText string }
	var r struct{ Changes []texts }
	if err := s.send(http.MethodPost, scheduledJobsPath+"/plan", url.Values{"assume": s.assumed}, fields, &r); err != nil {
		return change{}, err
	}
	if len(r.Changes) == 0 {
		text, err := s.export(id)
		if err != nil {
			return change{}, err
		}
		r.Changes = []texts{{text, text}}
	}
	before, beforeErr := parseYAML(jobSchema, r.Changes[0].BeforeText)
	after, afterErr := parseYAML(jobSchema, r.Changes[0].AfterText)
	return change{Before: before, After: after}, errors.Join(beforeErr, afterErr)
}

func (s jobStore) apply(changes []change) error {
	return inDependencyOrder(changes, func(c change) error {
		if c.Action == create {
			return s.send(http.MethodPost, scheduledJobsPath, nil, c.request, nil)
		}
		return s.send(http.MethodPut, scheduledJobsPath+"/"+c.ID, nil, c.request, nil)
	})
}

func (s jobStore) remove(o object) error {
	return s.send(http.MethodDelete, "/v1/jobs/"+o.id, nil, nil, nil)
}
