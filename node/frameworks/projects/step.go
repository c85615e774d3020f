package projects

import (
	"encoding/json"
	"slices"
	"time"

	"muster/offers/extension/tasklabel"
)

// verb tells what a step does.
type verb string

const (
	declare  verb = "declare"   // creates a service without instances, so that its name resolves
	deploy   verb = "deploy"    // gives a service its definition, and waits until it is ready
	start    verb = "start"     // resumes or restarts a service as it is defined
	stop     verb = "stop"      // stops a service's containers, or a job's runs
	remove   verb = "remove"    // deletes a service or job
	define   verb = "define"    // gives a job its definition
	run      verb = "run"       // runs a job if that is due, and waits for the result
	dequeue  verb = "dequeue"   // stops those runs of a job that have no task, and waits for the others to start
	useItems verb = "use-items" // makes versions of secrets and configs current
	await    verb = "await"     // only waits for its gates
)

// step is one repeatable change of a service or job. A step begins when the earlier stages have settled and its gates
// are open. Steps are sorted by stage, and follow those that they have gates on.
type step struct {
	Verb  verb   `json:"verb"`
	ID    string `json:"id,omitempty"`
	Name  string `json:"name,omitempty"` // in the Compose file
	Stage int    `json:"stage,omitempty"`
	Gates []gate `json:"gates,omitempty"`
	Items []Item `json:"items,omitempty"` // they become current first

	change
	policy

	Mode    stopMode `json:"mode,omitempty"`
	Timeout *int     `json:"timeout,omitempty"` // seconds that stopping containers get

	// Again means that start replaces running containers, that run repeats a completed job, that define deletes the
	// job's history, and that useItems restarts the other users.
	Again bool `json:"again,omitempty"`
	// Quiet means that another step reports the progress of the same service or job.
	Quiet bool `json:"quiet,omitempty"`
	// Final means that the step waits until all services are ready, and that it keeps no other release from beginning.
	Final bool `json:"final,omitempty"`
	// Inherited means that the step is left from a superseded release.
	Inherited bool `json:"inherited,omitempty"`
}

// change is the new definition of a step.
type change struct {
	Definition json.RawMessage     `json:"definition,omitempty"` // nil if it stays as it is
	Stored     bool                `json:"stored,omitempty"`     // it is one that the cluster has stored earlier
	Images     tasklabel.ImagePins `json:"images,omitempty"`
	Pull       bool                `json:"pull,omitempty"`
	Together   bool                `json:"together,omitempty"` // with the like steps that begin at the same time
	Source     string              `json:"source,omitempty"`   // digest of the submitted definition and items
}

// policy tells when a step has succeeded, and what its failure means.
type policy struct {
	Until         phase         `json:"until,omitempty"` // of start
	HealthyWithin time.Duration `json:"healthyWithin,omitempty"`
	OnFailure     FailureAction `json:"onFailure,omitempty"`
	Irreversible  string        `json:"irreversible,omitempty"` // why no undo may restore the service
	// Excused means that the service was failing before, so that its failure says nothing about the release.
	Excused bool `json:"excused,omitempty"`
	// Guarded means that a restore fails if its image would be a downgrade by the time of the step.
	Guarded bool `json:"guarded,omitempty"`
	// Lenient means that start succeeds if the containers run, but are unhealthy.
	Lenient bool `json:"lenient,omitempty"`
}

// gate makes a step wait until another has reached a phase.
type gate struct {
	Step     int   `json:"step"`
	Phase    phase `json:"phase"`
	Optional bool  `json:"optional,omitempty"` // it also opens if that step fails
}

// phase is how far the containers of a step have come.
type phase int

const (
	pending phase = iota
	started       // they run
	healthy       // and have passed their checks
	held          // a canary or a wave waits for its promotion
	ready         // the service is stable, or the job has completed
)

// stepState is the stored progress of a step.
type stepState string

const (
	waiting  stepState = ""
	applying stepState = "applying" // its actions may have been executed; a new leader repeats them
	applied  stepState = "applied"
	done     stepState = "done"
	skipped  stepState = "skipped" // it has failed, and the operation continues without it
)

type progress struct {
	State stepState `json:"state,omitempty"`
	// Mark is what the step found when it began, so that repeating its actions starts nothing twice: the last run of a
	// job, the first exit of a deployed service, or the time of the newest task of a restarted one.
	Mark string `json:"mark,omitempty"`
	// Config is the version of the configuration that had instances when the step began.
	Config string `json:"config,omitempty"`
}

// changesDefinition reports whether the step replaces or deletes a definition.
func (s *step) changesDefinition() bool {
	return s.Definition != nil || s.Verb == remove || (s.Verb == stop && s.Mode != "")
}

// stepList builds the steps of an operation.
type stepList []step

// add appends a step and returns its index.
func (l *stepList) add(s step) int {
	*l = append(*l, s)
	return len(*l) - 1
}

// nextStage returns a stage that follows all steps so far.
func (l stepList) nextStage() int {
	if len(l) == 0 {
		return 0
	}
	return l[len(l)-1].Stage + 1
}

// changedNames returns the sorted names of the services and jobs that the steps change.
func (l stepList) changedNames() (names []string) {
	for _, s := range l {
		if s.changesDefinition() {
			names = append(names, s.Name)
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// irreversible returns release.Irreversible.
func (l stepList) irreversible() map[string]string {
	reasons := map[string]string{}
	for _, s := range l {
		if s.Irreversible != "" {
			reasons[s.ID] = s.Irreversible
		}
	}
	return reasons
}

// addRemovals removes services and jobs in reverse order of their dependencies. Those with data are only retired.
func (l *stepList) addRemovals(c Cluster, ids []string, keepData bool) {
	for _, group := range stopOrder(c, ids) {
		stage := l.nextStage()
		for _, id := range group {
			s := step{Verb: remove, ID: id, Name: c.name(id), Stage: stage, Quiet: c.isOneOff(id)}
			if keepData && c.hasData(id) && !c.isOneOff(id) {
				s.Verb = stop
				s.Mode = retire
				s.Quiet = isRetired(c.labels(id))
			}
			l.add(s)
		}
	}
}

// addFinalRemovals removes services and jobs that the earlier code may need until all of it has been replaced.
func (l *stepList) addFinalRemovals(c Cluster, ids []string) {
	first, gates := len(*l), l.gatesOnAllServices()
	l.addRemovals(c, ids, true)
	for i := first; i < len(*l); i++ {
		(*l)[i].Gates = gates
		(*l)[i].Final = true
	}
}

func (l stepList) gatesOnAllServices() (gates []gate) {
	for i, s := range l {
		if s.Verb == deploy {
			gates = append(gates, gate{Step: i, Phase: ready})
		}
	}
	return gates
}

// stopOrder divides services and jobs into groups that stop one after the other. Jobs are in the first group.
func stopOrder(c Cluster, ids []string) (groups [][]string) {
	if jobs := slices.DeleteFunc(slices.Clone(ids), isService); len(jobs) > 0 {
		groups = append(groups, jobs)
	}
	services := slices.DeleteFunc(slices.Clone(ids), func(id string) bool { return !isService(id) })
	return append(groups, DependentsFirst(services, c.labels)...)
}

// DependentsFirst divides services into groups, so that none depends on a service of the same or an earlier group.
func DependentsFirst(ids []string, labels func(id string) map[string]string) (groups [][]string) {
	for len(ids) > 0 {
		needed := map[string]bool{}
		for _, id := range ids {
			for _, other := range dependsOn(labels(id)) {
				needed[other] = true
			}
		}

		next := slices.DeleteFunc(slices.Clone(ids), func(id string) bool { return needed[id] })
		if len(next) == 0 { // services from different versions of the file can form a cycle
			return append(groups, ids)
		}
		groups = append(groups, next)
		ids = slices.DeleteFunc(slices.Clone(ids), func(id string) bool { return !needed[id] })
	}
	return groups
}
