package desired

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"path"
	"reflect"
	"slices"
	"sync"

	"muster/cmd/muster/deffile"
	"muster/node/frameworks/definition"
	"muster/node/frameworks/document"
	"muster/node/frameworks/jobs"
	"muster/node/frameworks/jobs/metronome"
	"muster/offers/tenant"
)

const (
	scheduledJobsPath = "/v0/scheduled-jobs"
	jobListPath       = "/v1/jobs?embed=activeRuns"
)

var jobSchema = document.SchemaOf(jobs.FileSchema.ExpectsString, jobs.FileSchema.UnknownFields)

type jobStore struct {
	*session
	listed map[string]json.RawMessage
}

func (s *session) jobKind() kind {
	return kind{
		noun: "job", dir: "jobs", schema: jobSchema, idField: "id", store: jobStore{s, map[string]json.RawMessage{}},
		expand: func(fields map[string]any) { s.home.ExpandJob(fields) }, isConcurrent: true,
	}
}

type listedJob struct {
	ID           string
	Labels       map[string]string
	Dependencies []jobs.Dependency
	ActiveRuns   []struct{}
	raw          json.RawMessage
}

func (j *listedJob) UnmarshalJSON(text []byte) error {
	type fields listedJob
	j.raw = slices.Clone(text)
	return json.Unmarshal(text, (*fields)(j))
}

func (s *session) listJobs() (_ []listedJob, err error) {
	if s.jobs == nil {
		err = s.get(jobListPath, &s.jobs)
	}
	return s.jobs, err
}

func (s jobStore) list() (all []object, err error) {
	list, err := s.listJobs()
	for _, j := range list {
		o := object{id: j.ID, owner: ownerOf(j.ID, j.Labels), listed: j.raw}
		if len(j.ActiveRuns) > 0 {
			o.keep = "it is running"
		}
		for _, other := range list {
			if slices.ContainsFunc(other.Dependencies, func(d jobs.Dependency) bool { return d.ID == j.ID }) {
				o.usedBy = append(o.usedBy, "job "+other.ID)
			}
		}
		all, s.listed[j.ID] = append(all, o), j.raw
	}
	return all, err
}

func (s jobStore) export(id string) (string, error) { return s.definitionText("job", id) }

func (s jobStore) matches(def declaration, o object) (bool, error) {
	return metronome.MatchesListed(def.Fields, o.listed)
}

func (s jobStore) plan(defs []declaration) ([]change, error) {
	isNew := map[string]bool{}
	for _, def := range defs {
		isNew[def.id] = s.listed[def.id] == nil
	}

	// One dry run shows for all jobs of a group whether their default network is the bridge.
	probeOfGroup, probeOfJob := map[string]*bridgeProbe{}, map[string]*bridgeProbe{}
	for _, def := range defs {
		omitsOnlyBridge, err := s.omitsOnlyBridge(def)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", def.Position(), err)
		}
		if !omitsOnlyBridge {
			continue
		}
		group := path.Dir(tenant.PathOfJob(def.id))
		if probeOfGroup[group] == nil {
			compare := sync.OnceValues(func() (change, error) { return s.compare(def, isNew) })
			probeOfGroup[group] = &bridgeProbe{job: def.id, compare: compare}
		}
		probeOfJob[def.id] = probeOfGroup[group]
	}

	return planEach(defs, concurrent, func(def declaration) (change, error) {
		if probe := probeOfJob[def.id]; probe != nil {
			c, err := probe.compare()
			if probe.job == def.id {
				return c, err
			}
			if reflect.DeepEqual(c.Before, c.After) {
				return change{}, nil
			}
		}
		return s.compare(def, isNew)
	})
}

// bridgeProbe is the dry run of the first job in a group for which omitsOnlyBridge is true.
type bridgeProbe struct {
	job     string
	compare func() (change, error) // makes its request only once
}

// compare validates a definition, and returns its change. isNew holds the IDs of the jobs that the plan creates.
func (s jobStore) compare(def declaration, isNew map[string]bool) (change, error) {
	idOf := func(dependency any) string {
		id, _ := fieldOf(dependency, "id").(string)
		return id
	}
	isCreated := func(dependency any) bool { return isNew[idOf(dependency)] }

	// The leader would reject dependencies on the jobs that this plan creates.
	dependencies, _ := def.Fields["dependencies"].([]any)
	checked, postponed := maps.Clone(def.Fields), slices.ContainsFunc(dependencies, isCreated)
	if postponed {
		checked["dependencies"] = slices.DeleteFunc(slices.Clone(dependencies), isCreated)
	}
	c, err := s.dryRun(def.id, checked)
	if err != nil {
		return c, err
	}
	if after, ok := c.After.(map[string]any); ok && postponed {
		after["dependencies"] = dependencies
	}

	c.request = def.Fields
	for _, d := range dependencies {
		c.waitsFor = append(c.waitsFor, "job "+idOf(d))
	}
	return c, deffile.Check(s.cmd.Context(), s.nodes, def.Fields)
}

// omitsOnlyBridge reports whether a definition names no network, and would match its job if it named the bridge.
func (s jobStore) omitsOnlyBridge(def declaration) (bool, error) {
	run, ok := def.Fields["run"].(map[string]any)
	if !ok || run["networks"] != nil || s.listed[def.id] == nil {
		return false, nil
	}
	fields, run := maps.Clone(def.Fields), maps.Clone(run)
	fields["run"], run["networks"] = run, []definition.Network{{Mode: definition.BridgeNetwork}}
	return metronome.MatchesListed(fields, s.listed[def.id])
}

// dryRun returns a job before and after an update, without default values.
func (s jobStore) dryRun(id string, fields map[string]any) (change, error) {
	type texts struct{ BeforeText, AfterText string }
	var r struct{ Changes []texts }
	body, err := json.Marshal(fields)
	if err != nil {
		return change{}, err
	}
	// A config can matter only if the definition has the last part of its name. Others only enlarge the request.
	assumed := slices.DeleteFunc(slices.Clone(s.assumed), func(config string) bool {
		return !bytes.Contains(body, []byte(path.Base(config)))
	})
	err = s.send(http.MethodPost, scheduledJobsPath+"/plan", url.Values{"assume": assumed}, json.RawMessage(body), &r)
	if err != nil {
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
	return inDependencyOrder(changes, concurrent, func(c change) error {
		if c.Action == create {
			return s.send(http.MethodPost, scheduledJobsPath, nil, c.request, nil)
		}
		return s.send(http.MethodPut, scheduledJobsPath+"/"+c.ID, nil, c.request, nil)
	})
}

func (s jobStore) remove(o object) error {
	return s.send(http.MethodDelete, "/v1/jobs/"+o.id, nil, nil, nil)
}
