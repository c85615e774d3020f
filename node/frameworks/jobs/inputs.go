package jobs

import (
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"

	"muster/offers/tenant"
)

// InputsLabel marks a task whose node must fetch its Inputs before the start.
const InputsLabel = "MUSTER_INPUTS"

// Inputs lists the results of other jobs that a task gets.
type Inputs struct {
	Agent  string   // of the task
	Groups []string // their deployers control the task, so it may get only files that they may read
	Items  []Input
}

// Input is the result of one item of a dependency's run.
type Input struct {
	Job     string `json:"job"`
	Item    int    `json:"item"`
	Task    string `json:"task"`
	Agent   string `json:"agent"`
	Host    string `json:"host"`
	Pattern string `json:"pattern"` // see Dependency.Results

	// Optional is set for tasks that have started together, except the first, which often writes the only result.
	Optional bool `json:"optional,omitempty"`
}

func (j *Job) readsResults() bool {
	return slices.ContainsFunc(j.Dependencies, func(d Dependency) bool { return d.Results != "" })
}

// IsResultPattern reports whether a text is a clean relative path. Its last element may have wildcards.
func IsResultPattern(text string) bool {
	_, err := path.Match(text, "")
	return err == nil && text != "" && path.Clean("/"+text) == "/"+text
}

// checkResults validates the field results of a job's dependencies.
func (s *Scheduler) checkResults(def *Job) error {
	for i, d := range def.Dependencies {
		field := fmt.Sprintf("/dependencies(%d)/results", i)
		if d.Results == "" {
			continue
		}
		if !IsResultPattern(d.Results) || len(d.Results) > 255 || strings.ContainsAny(path.Dir(d.Results), "*?[") {
			return invalid(field, "%.80q is not a short path in the sandbox, such as out or out/*.csv", d.Results)
		}
		for _, group := range s.groupsOf(def) {
			if !tenant.Contains(group, tenant.PathOfJob(d.ID)) {
				return invalid(field, "a job in the group %s may not read the results of %.80q", group, d.ID)
			}
		}
	}
	return nil
}

// groupsOf returns the tenants that contain a job.
func (s *Scheduler) groupsOf(def *Job) []string {
	return slices.DeleteFunc(slices.Clone(s.policy.Directory().Tenants), func(group string) bool {
		return !tenant.Contains(group, tenant.PathOfJob(def.ID))
	})
}

// controllingGroups returns the tenants whose deployers may run a job's tasks with any input.
func (s *Scheduler) controllingGroups(def *Job) []string {
	return slices.DeleteFunc(s.groupsOf(def), func(group string) bool {
		a, err := def.AsService()
		return err == nil && s.policy.CheckTasksConfined(group, tenant.PathOfJob(def.ID), a) != nil
	})
}

// chooseInputs returns Run.After for a run that a user starts. For each dependency whose results the job reads and that
// known lacks, it adds the last successful run with the same parameters.
func (s *Scheduler) chooseInputs(j *job, given map[string]string, known []RunRef) ([]RunRef, error) {
	values, after := j.Run.defaults(), slices.Clip(known)
	maps.Copy(values, given)
	for _, d := range j.Dependencies {
		if d.Results == "" || slices.ContainsFunc(after, func(ref RunRef) bool { return ref.Job == d.ID }) {
			continue
		}
		var past *Run
		if parent := s.jobs[d.ID]; parent != nil {
			past = newestSuccess(parent.history.Runs, d.ID, values)
		}
		if past == nil {
			return nil, fmt.Errorf("job %s needs the results of %s, which has no successful run with these parameters: "+
				"start that job instead", j.ID, d.ID)
		}
		after = append(after, past.ref())
	}
	return after, nil
}

// Inputs returns the inputs of an active task. They include every item of its dependencies' runs.
func (s *Scheduler) Inputs(task string) (Inputs, error) {
	r := s.tasks[task]
	if r == nil {
		return Inputs{}, unknown("active task", task)
	}
	def := r.template.def
	if err := s.checkResults(def); err != nil { // the groups may have changed
		return Inputs{}, err
	}
	all := Inputs{Agent: r.tasks.byID[task].Agent, Groups: s.controllingGroups(def)}
	for _, d := range def.Dependencies {
		if d.Results == "" {
			continue
		}
		var past *Run
		if i := slices.IndexFunc(r.After, func(ref RunRef) bool { return ref.Job == d.ID }); i >= 0 {
			past = s.finishedRun(r.After[i])
		}
		if past == nil {
			return Inputs{}, fmt.Errorf("the run of %s is no longer in its history: run that job again", d.ID)
		}
		latest := map[int]Task{}
		for _, t := range past.Tasks {
			if t.Status == Success {
				latest[t.Number] = t
			}
		}
		for _, number := range slices.Sorted(maps.Keys(latest)) {
			t := latest[number]
			optional := number > 0 && s.jobs[d.ID].Run.StartTogether
			all.Items = append(all.Items, Input{d.ID, number, t.ID, t.Agent, t.Host, d.Results, optional})
		}
	}
	return all, nil
}
