package compose

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"muster/cmd/muster/cli"
	"muster/cmd/muster/output"
	"muster/cmd/muster/serviceclient"
	"muster/node/client"
	"muster/node/frameworks/projects"
	"muster/node/frameworks/projects/projectapi"
	"muster/offers/registry/gate"
)

// projectPath returns the API path of a project, or of one of its actions.
func projectPath(project, action string) string {
	if action == "" {
		return projectapi.Path + "/" + project
	}
	return projectapi.Path + "/" + project + ":" + action
}

// explainMissingAPI is for requests that the API of projects never answers with the status 404.
func explainMissingAPI(err error) error {
	if cli.HasStatus(err, http.StatusNotFound) {
		return fmt.Errorf("the leader or the node at this address cannot deploy projects: upgrade them to %s, "+
			"or use the CLI of %s until then", gate.CurrentRelease, gate.PreviousRelease)
	}
	return err
}

// follower prints the progress of an operation, which the leader executes.
type follower struct {
	cmd   *cobra.Command
	nodes *client.Client
	// isEnough reports whether the command need not wait for the end of the operation. It may be nil.
	isEnough func(*projects.OperationStatus) bool

	project *projects.Status
	id      int
	op      *projects.OperationStatus // as last seen

	printed    map[string][]string // the statuses in order, by ID
	hasFailure bool
}

// follow returns when the operation has ended or isEnough. The error describes any failure.
func (f *follower) follow(ctx context.Context, started projectapi.Started) error {
	f.id = started.Operation
	f.printed = map[string][]string{}
	isDone := f.update(started.Project)
	if !isDone {
		if err := cli.AwaitForever(ctx, func() (bool, error) { return f.watch(ctx) }); err != nil {
			return f.describeInterruption(err)
		}
	}
	return f.result()
}

// watch reads the project's status until the wait is over, or the stream ends.
func (f *follower) watch(ctx context.Context) (isDone bool, _ error) {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	const limit = 3 * projectapi.Heartbeat
	silence := time.AfterFunc(limit, func() { cancel(client.ErrSilent) })
	defer silence.Stop()

	body, err := f.nodes.Download(ctx, projectPath(f.project.Name, "")+"?watch=true")
	if err != nil {
		return false, errors.Join(err, context.Cause(ctx))
	}
	defer body.Close()

	for lines := json.NewDecoder(body); ; silence.Reset(limit) {
		status := &projects.Status{}
		err := lines.Decode(status)
		if err == io.EOF { // the leader has changed
			return false, nil
		}
		if err != nil {
			return false, errors.Join(err, context.Cause(ctx))
		}

		silence.Stop() // printing a log takes time
		if f.update(status) {
			return true, nil
		}
	}
}

// update prints what has changed, and reports whether the wait is over.
func (f *follower) update(status *projects.Status) (isDone bool) {
	f.project = status
	op := status.Operation(f.id)
	if op == nil {
		f.op = f.replaced()
		return true
	}
	f.op = op

	if op.Failure != nil && !f.hasFailure {
		f.hasFailure = true
		printLogTail(f.cmd, f.nodes, op.Failure.Name, op.Failure.Task)
		if op.State == projects.Undoing {
			output.Notef(f.cmd, "undoing release %d, because %s", op.Release, describeCause(op.Failure))
			clear(f.printed)
		}
	}
	for _, s := range op.Steps {
		f.printStep(s)
	}
	for _, text := range op.Warnings {
		f.nodes.Warn(text)
	}
	return !op.State.IsActive() || op.Held || op.Stalled != "" || (f.isEnough != nil && f.isEnough(op))
}

// printStep prints each status once, because a crashing service alternates between a few. Only a success is repeated.
func (f *follower) printStep(s projects.StepStatus) {
	status := serviceclient.NormalizeStatus(s.Status)
	earlier := f.printed[s.ID]
	if s.Done && len(earlier) > 0 {
		earlier = earlier[len(earlier)-1:]
	}
	if status == "" || slices.Contains(earlier, status) {
		return
	}
	f.printed[s.ID] = append(f.printed[s.ID], status)
	output.Notef(f.cmd, "%s: %s", s.Name, s.Status)
}

func describeCause(failure *projects.Failure) string {
	if failure.Name == "" {
		return "it was " + failure.Reason
	}
	return failure.Name + " has failed"
}

// replaced returns the result of an operation that another has replaced since the last update. Only a release keeps it.
func (f *follower) replaced() *projects.OperationStatus {
	op := &projects.OperationStatus{State: projects.Superseded}
	for _, r := range f.project.Releases {
		if f.op != nil && r.Number == f.op.Release {
			op = &projects.OperationStatus{Release: r.Number, State: r.State, Failure: r.Failure}
		}
	}
	return op
}

func (f *follower) describeInterruption(err error) error {
	if f.op.Release == 0 {
		return fmt.Errorf("%w\nThe cluster continues with the command", err)
	}
	return fmt.Errorf("%w\nThe cluster continues with release %d: see `muster compose -p %s history`, or undo it with "+
		"`muster compose -p %[3]s cancel`", err, f.op.Release, f.project.Name)
}

// result returns the error of the operation as it was last seen.
func (f *follower) result() error {
	op := f.op
	switch {
	case op.Stalled != "":
		return fmt.Errorf("release %d cannot continue: %s\nResume the rollout with `muster service resume %s/SERVICE`, "+
			"or undo the release with `muster compose -p %s cancel`",
			op.Release, op.Stalled, projects.Group(f.project.Name), f.project.Name)
	case op.State == projects.Superseded:
		return fmt.Errorf("another command has changed the project %s before this one had finished: see "+
			"`muster compose -p %[1]s ps` and `muster compose -p %[1]s history`", f.project.Name)
	case op.Failure == nil:
		return nil
	}
	return fmt.Errorf("%v%s", op.Failure, f.describeOutcome())
}

// describeOutcome returns the lines that tell where a failure has left the project, each after a line break.
func (f *follower) describeOutcome() (text string) {
	op := f.op
	if op.State == projects.Undone {
		text = fmt.Sprintf("\nRelease %d is undone", op.Release)
		if f.project.Current != 0 {
			text += fmt.Sprintf(", and the project is back at release %d", f.project.Current)
		}
	}

	differs := false
	for _, r := range op.Remainders {
		text += fmt.Sprintf("\nNot undone: %s: %s", r.Name, r.Reason)
		differs = differs || !r.Ran
	}
	if differs {
		text += fmt.Sprintf("\nDeploy a fix, or restore the rest with `muster compose -p %s rollback --force` if its "+
			"data allows that", f.project.Name)
	}
	if len(op.NotDeployed) > 0 && op.Release != 0 {
		text += fmt.Sprintf("\nnot deployed yet: %s; run `muster compose up` again to continue",
			output.JoinTruncated(op.NotDeployed, ", "))
	}
	return text
}

// executeCommand has the leader execute a command for the services and jobs of d, and waits for it. It returns the
// project's new revision, or 0 if d is empty.
func executeCommand(
	c *cobra.Command, nodes *client.Client, project string, kind projects.OperationKind, d *deployed, cmd projects.Command,
) (revision int, _ error) {
	cmd.Services = sortedKeys(d.summary())
	if len(cmd.Services) == 0 { // the leader would select all
		return 0, nil
	}

	var started projectapi.Started
	if err := nodes.SendJSON(c.Context(), http.MethodPost, projectPath(project, string(kind)), cmd, &started); err != nil {
		return 0, explainMissingAPI(err)
	}
	return started.Operation, (&follower{cmd: c, nodes: nodes}).follow(c.Context(), started)
}
