package compose

import (
	"net/http"
	"slices"

	"muster/cmd/muster/cli"
	"muster/cmd/muster/compose/translate"
	"muster/cmd/muster/output"
	"muster/node/frameworks/projects"
	"muster/node/frameworks/projects/projectapi"
)

// startDependencies deploys the dependencies of the service to run, and waits for its conditions. If they are met
// already, it submits nothing, so that it cannot disturb a release. Otherwise it waits for its turn.
func (r *oneOffRun) startDependencies() error {
	sub, err := r.submission()
	if err != nil {
		return err
	}
	own := slices.IndexFunc(r.units, func(unit *translate.Unit) bool { return unit.Name == r.oneOff })
	sub.Await = sub.Units[own].Needs
	sub.Units = slices.Delete(sub.Units, own, own+1)
	if len(sub.Units)+len(sub.Remove) == 0 {
		return nil
	}

	ctx := r.cmd.Context()
	var started projectapi.Started
	var announced string
	err = cli.AwaitForever(ctx, func() (isDone bool, _ error) {
		var plan projectapi.Plan
		if err := r.submit(ctx, sub, "&dryRun=true", &plan); err != nil || plan.Idle {
			return true, err
		}
		if plan.Conflict != "" {
			if plan.Conflict != announced {
				announced = plan.Conflict
				output.Notef(r.cmd, "waiting, because %s", plan.Conflict)
			}
			return false, nil
		}

		err := r.submit(ctx, sub, "", &started)
		if cli.HasStatus(err, http.StatusConflict) { // another command has come between
			return false, nil
		}
		return true, err
	})
	if err != nil || started.Project == nil {
		return err
	}

	hasStarted := func(op *projects.OperationStatus) bool { return op.Started }
	progress := &follower{cmd: r.cmd, nodes: r.nodes, isEnough: hasStarted}
	err = progress.follow(ctx, started)
	if progress.op.State == projects.Superseded { // the other release has taken the dependencies over
		return r.startDependencies()
	}
	return err
}
