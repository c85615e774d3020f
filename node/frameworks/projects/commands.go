package projects

import (
	"fmt"
	"slices"
	"time"

	"muster/offers/extension/composelabel"
)

// Command is a request to stop, start, restart or remove services and jobs as they are deployed. It makes no release.
type Command struct {
	Services []string `json:"services,omitempty"` // names or IDs; all if there are none
	Timeout  *int     `json:"timeout,omitempty"`  // seconds that containers get to exit

	// ForUpdate makes stop release the ports too. The next release starts the services, or restores them if it fails.
	ForUpdate bool `json:"forUpdate,omitempty"`
	// DeleteData makes down also delete the services and jobs that have volumes.
	DeleteData bool `json:"deleteData,omitempty"`

	// Healthy has the names of the services that must be healthy before start and restart continue.
	Healthy []string `json:"healthy,omitempty"`
	// IgnoreUnhealthy makes them continue with a warning if such a service only runs.
	IgnoreUnhealthy bool `json:"ignoreUnhealthy,omitempty"`
}

// Select returns the IDs of the services and jobs that a command applies to.
func (p *Project) Select(c Cluster, kind OperationKind, cmd Command) ([]string, error) {
	ids := c.owned(p.Name)
	for i, name := range cmd.Services {
		if !slices.ContainsFunc(ids, func(id string) bool { return id == name || c.name(id) == name }) {
			return nil, invalid(fmt.Sprintf("/services(%d)", i), "the project %s has no service %.300q", p.Name, name)
		}
	}

	return slices.DeleteFunc(ids, func(id string) bool {
		isNamed := slices.Contains(cmd.Services, id) || slices.Contains(cmd.Services, c.name(id))
		switch {
		case kind != Down && (c.isOneOff(id) || c.labels(id)[composelabel.Stopped] != ""):
			return true
		case (kind == Start || kind == Restart) && !isService(id): // a job runs only if it is named
			return !isNamed
		}
		return len(cmd.Services) > 0 && !isNamed
	}), nil
}

// Execute starts a command for the IDs that Select has returned. It replaces the command in progress, if there is one,
// and returns the operation's ID.
func (p *Project) Execute(
	now time.Time, c Cluster, caller Caller, kind OperationKind, cmd Command, ids []string,
) (int, error) {
	if err := checkTimeout("/timeout", cmd.Timeout); err != nil {
		return 0, err
	}
	steps, err := planCommand(c, kind, cmd, ids)
	if err != nil {
		return 0, err
	}

	stops := kind == Stop || kind == Down
	stopsAll := stops && !cmd.ForUpdate && len(without(c.members(p.Name), ids)) == 0
	isSelected := func(s *step) bool { return slices.Contains(ids, s.ID) }
	if op := p.state.Deployment; op.isActive() && !stopsAll && op.hasUnappliedChanges(isSelected) {
		return 0, p.errInProgress(op)
	}

	p.Adopt(now, c)
	p.supersede(now, c, p.state.Command)
	if stopsAll {
		p.supersede(now, c, p.state.Deployment)
	} else if stops {
		p.stopWatching(ids)
	}
	op := &operation{Kind: kind, Caller: caller, EndsAll: kind == Down && len(cmd.Services) == 0}
	p.begin(now, op, steps)
	return op.ID, nil
}

// stopWatching keeps the release in progress from failing because a user stops some of its services.
func (p *Project) stopWatching(ids []string) {
	op := p.state.Deployment
	if !op.isActive() {
		return
	}
	for i, s := range op.steps {
		if s.Verb == deploy && slices.Contains(ids, s.ID) {
			p.setStepState(op, i, skipped)
		}
	}
}

func planCommand(c Cluster, kind OperationKind, cmd Command, ids []string) (l stepList, _ error) {
	switch kind {
	case Stop:
		mode := suspend
		if cmd.ForUpdate {
			mode = forUpdate
		}
		l.addStops(c, ids, step{Mode: mode, Timeout: cmd.Timeout})

	case Down:
		if cmd.Timeout != nil { // only a service without instances can have another grace period
			running := slices.DeleteFunc(slices.Clone(ids), func(id string) bool { return isRetired(c.labels(id)) })
			l.addStops(c, running, step{Mode: suspend, Timeout: cmd.Timeout, Quiet: true})
		}
		l.addRemovals(c, ids, !cmd.DeleteData)

	case Restart:
		first := ids
		if cmd.Timeout == nil {
			first = slices.DeleteFunc(slices.Clone(ids), isService)
		}
		l.addStops(c, first, step{Mode: suspend, Timeout: cmd.Timeout, Quiet: true})
		return l, l.addStarts(c, cmd, ids, true)

	case Start:
		return l, l.addStarts(c, cmd, ids, false)
	}
	return l, nil
}

// addStops adds a step like template for each service and job. A job keeps its definition.
func (l *stepList) addStops(c Cluster, ids []string, template step) {
	for _, group := range stopOrder(c, ids) {
		template.Stage = l.nextStage()
		for _, id := range group {
			s := template
			s.Verb = stop
			s.ID = id
			s.Name = c.name(id)
			if !isService(id) {
				s.Mode = ""
			}
			l.add(s)
		}
	}
}

// addStarts starts the services in the order of their dependencies, and then the jobs.
func (l *stepList) addStarts(c Cluster, cmd Command, ids []string, again bool) error {
	for _, group := range slices.Backward(stopOrder(c, ids)) {
		stage := l.nextStage()
		for _, id := range group {
			if c.labels(id)[composelabel.ReplacedBy] != "" {
				return conflict("%s has the definition of an unfinished `muster compose run`: use `muster compose up`", id)
			}
			s := step{Verb: start, ID: id, Name: c.name(id), Stage: stage, Again: again}
			s.policy = policy{Until: started, Lenient: cmd.IgnoreUnhealthy}
			if slices.Contains(cmd.Healthy, s.Name) {
				s.Until = healthy
			}
			if !isService(id) {
				s = step{Verb: run, ID: id, Name: s.Name, Stage: stage, Again: true, Quiet: true}
			}
			l.add(s)
		}
	}
	return nil
}
