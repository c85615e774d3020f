package projects

import (
	"encoding/json"
	"slices"

	"muster/node/frameworks/definition"
	"muster/offers/extension/tasklabel"
)

// Work is a list of actions to execute in order, with the permissions of a caller. Its executor reports the result
// through Finish or Reject. After any other outcome, Advance returns what remains of it.
type Work struct {
	Caller  Caller
	Actions []Action

	op    *operation
	steps []int
}

// Action is a request to a scheduler, or to the store of secrets and configs.
type Action interface{ action() }

// The actions.
type (
	// UseItem makes a version current. Unless Restart is set, running services keep theirs.
	UseItem struct {
		Item    Item
		Restart bool
	}

	// PutServices creates or replaces services in one deployment.
	PutServices struct {
		Definitions []json.RawMessage
		// Stored means that the definitions are in their stored form, with their versions. They get no new defaults,
		// and an older version counts as a rollback.
		Stored bool
		Images map[string]tasklabel.ImagePins // by ID; only if Stored
		Pull   bool
	}
	// DeleteService deletes a service, if it exists.
	DeleteService struct{ ID string }
	// RollService replaces a service's instances according to its upgrade strategy.
	RollService struct{ ID string }
	// KillTasks restarts all containers of a service together.
	KillTasks struct{ ID string }
	// StartMissing ends a service's restart delay. With Exited, it also starts the containers that have exited.
	StartMissing struct {
		ID     string
		Exited bool
	}

	// CreateJob creates a job with its schedules.
	CreateJob struct{ Definition json.RawMessage }
	// ReplaceJob replaces a job and its schedules.
	ReplaceJob struct {
		ID         string
		Definition json.RawMessage
	}
	// DeleteJob deletes a job, if it exists, and stops its runs.
	DeleteJob struct{ ID string }
	// StartRun runs a job.
	StartRun struct{ ID string }
	// StopRun stops a run, if it is still active.
	StopRun struct{ ID, Run string }
)

func (UseItem) action()       {}
func (PutServices) action()   {}
func (DeleteService) action() {}
func (RollService) action()   {}
func (KillTasks) action()     {}
func (StartMissing) action()  {}
func (CreateJob) action()     {}
func (ReplaceJob) action()    {}
func (DeleteJob) action()     {}
func (StartRun) action()      {}
func (StopRun) action()       {}

// add includes the definition of a step.
func (put *PutServices) add(s *step) {
	put.Definitions = append(put.Definitions, s.Definition)
	put.Stored = s.Stored
	put.Pull = s.Pull && !s.Together
	if len(s.Images) > 0 {
		put.Images = orEmpty(put.Images)
		put.Images[s.ID] = s.Images
	}
}

func putStored(a *definition.App) PutServices {
	return PutServices{Definitions: []json.RawMessage{encode(a)}, Stored: true}
}

// mark returns progress.Mark for a step that begins.
func (s *step) mark(c Cluster) (mark string) {
	if j := c.Jobs[s.ID]; j != nil {
		return j.lastRunID()
	}
	sv := c.Services[s.ID]
	switch {
	case sv == nil:
		return ""
	case s.Verb == deploy:
		return firstExit(sv)
	case s.Verb == start && s.Again:
		for _, t := range sv.Tasks {
			mark = max(mark, t.Staged)
		}
	}
	return mark
}

func firstExit(sv *Service) string {
	if len(sv.Exits) == 0 {
		return ""
	}
	return sv.Exits[0].Task
}

// hasTaskUpTo reports whether a service has a reachable task that was staged at the given time or earlier.
func (sv *Service) hasTaskUpTo(staged string) bool {
	return slices.ContainsFunc(sv.Tasks, func(t Task) bool { return !t.Unreachable && t.Staged <= staged })
}

// itemActions returns the actions that make the step's items current.
func (s *step) itemActions(c Cluster) (actions []Action) {
	restart := s.Verb == useItems && s.Again
	for _, item := range s.Items {
		if restart == c.isCurrent(item) { // a restart does not select a version that has been replaced since
			actions = append(actions, UseItem{Item: item, Restart: restart})
		}
	}
	return actions
}

// actions returns what remains to be done for a step. They are safe to repeat, given a later state of the cluster.
func (s *step) actions(c Cluster, mark string) []Action {
	if isService(s.ID) {
		return append(s.itemActions(c), s.serviceActions(c.Services[s.ID], mark)...)
	}
	return append(s.itemActions(c), s.jobActions(c.Jobs[s.ID], mark)...)
}

// serviceActions is part of actions. sv is nil if the service does not exist.
func (s *step) serviceActions(sv *Service, mark string) (actions []Action) {
	if s.Definition != nil {
		var put PutServices
		put.add(s)
		actions = append(actions, put)
	}
	if sv == nil {
		return actions
	}

	isMissing := sv.LastFailure != nil && sv.Started < sv.App.Instances // its restart delay may have grown to minutes
	switch s.Verb {
	case deploy:
		hasExited := mark != "" && mark == firstExit(sv)
		isRejected := sv.Verdict.Rejected() // it gets another attempt
		if hasExited || ((isMissing || isRejected) && s.Definition == nil) {
			actions = append(actions, StartMissing{ID: s.ID, Exited: hasExited})
		}
	case start:
		if resumed := Resumed(sv.App); resumed != sv.App {
			actions = append(actions, putStored(resumed))
		} else if sv.hasTaskUpTo(mark) {
			actions = append(actions, KillTasks{s.ID})
		}
		if len(sv.Exits) > 0 || sv.LastFailure != nil {
			actions = append(actions, StartMissing{ID: s.ID, Exited: len(sv.Exits) > 0})
		}
	case stop:
		if next := stopped(sv, s.Mode, s.Timeout); !next.Equal(sv.App) {
			actions = append(actions, putStored(next))
		}
	case remove:
		actions = append(actions, DeleteService{s.ID})
	}
	return actions
}

// jobActions is part of actions. j is nil if the job does not exist.
func (s *step) jobActions(j *Job, mark string) (actions []Action) {
	if j == nil && s.Definition != nil {
		return []Action{CreateJob{s.Definition}}
	}
	if j == nil {
		return nil
	}

	switch s.Verb {
	case define:
		if s.Again { // without the history of the previous definition, a successful run is one of this definition
			return []Action{DeleteJob{s.ID}, CreateJob{s.Definition}}
		}
		if s.Definition != nil {
			return []Action{ReplaceJob{s.ID, s.Definition}}
		}
	case run:
		hasRun := len(j.Active) > 0 || j.lastRunID() != mark
		if !hasRun && (s.Again || !j.isCompleted()) {
			return []Action{StartRun{s.ID}}
		}
	case stop, dequeue:
		if s.Mode == retire && !isRetired(j.Labels) {
			actions = append(actions, ReplaceJob{s.ID, retiredJob(j.Job).definition()})
		}
		for _, r := range j.Active {
			if s.Verb == stop || r.Task == "" {
				actions = append(actions, StopRun{s.ID, r.ID})
			}
		}
	case remove:
		return []Action{DeleteJob{s.ID}}
	}
	return actions
}
