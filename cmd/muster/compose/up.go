package compose

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"muster/cmd/muster/cli"
	"muster/cmd/muster/compose/translate"
	"muster/cmd/muster/output"
	"muster/cmd/muster/preview"
	"muster/node/client"
	"muster/node/frameworks/projects"
	"muster/node/frameworks/projects/projectapi"
	"muster/node/frameworks/services/marathon"
	"muster/node/secrets/catalog"
)

type upFlags struct {
	updateFlags
	detach, noBuild bool
	noWait          bool
	message         string
	timeout         time.Duration
	stopTimeout     stopTimeout
}

func upCommand(files *projectFiles) *cobra.Command {
	var f upFlags
	run := func(c *cobra.Command, nodes *client.Client, args []string) error {
		u, err := prepareUpdate(c, nodes, files, args, f.updateFlags)
		if err != nil {
			return err
		}
		if cli.IsDryRun(c) {
			return u.showPlan()
		}
		return u.up(f)
	}
	c := cli.ServiceCommand("up [SERVICE…]", "Create or update a project and wait until it is ready",
		cobra.ArbitraryArgs, run)
	c.Long = `Builds the images, uploads the secrets and configs, and submits a release. The cluster deploys it in the order of
depends_on, even if this command is interrupted. Only services that have changed are restarted.
If a service or job fails, the cluster undoes the release, and the command prints the reason and the end of the log.
With SERVICE, it deploys only those services and their dependencies.
With --dry-run, the cluster validates the project, and the command shows the changes. It builds no images.`
	c.Example = `  muster compose up
  muster compose up --dry-run
  muster compose -f compose.yaml -f production.yaml up -m "Add the checkout page" web`

	flags := c.Flags()
	flags.BoolVarP(&f.detach, "detach", "d", false, "wait only until new services have started and updates are stable")
	flags.Bool("wait", true, "wait for the result; --wait=false returns once the release is submitted")
	flags.BoolVar(&f.noBuild, "no-build", false, "use the deployed images instead of building them")
	addMessageFlag(c, &f.message)
	f.addDockerFlags(c)
	f.add(c)
	cli.AddDryRunFlag(c)
	cli.RejectWithDryRun(c, "always-recreate-deps", "force-recreate", "no-build", "no-deps", "no-recreate", "pull", "scale")
	flags.BoolP("yes", "y", false, "confirm the change in advance") // with Docker Compose's shorthand
	flags.Bool("build", true, "has no effect, because it is the default")
	_ = flags.MarkHidden("build") // cannot fail: the flag is defined above

	c.PreRun = func(c *cobra.Command, _ []string) {
		f.noWait = !cli.Waits(c)
		f.detach = f.detach && !c.Flags().Changed("wait")
	}
	return cli.MarkDestructive(c)
}

func addMessageFlag(c *cobra.Command, message *string) {
	c.Flags().StringVarP(message, "message", "m", "", "describe the release, for the project's history")
}

func (u *update) up(f upFlags) error {
	if err := u.provide(f); err != nil {
		return err
	}
	sub, err := u.finalSubmission(f)
	if err != nil {
		return err
	}

	ctx := u.cmd.Context()
	if f.timeout > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeoutCause(ctx, f.timeout, fmt.Errorf("not ready after %v", f.timeout))
		defer cancel()
	}
	var started projectapi.Started
	if err := u.submit(ctx, sub, "", &started); err != nil {
		return err
	}
	if f.noWait {
		return errors.Join(showSubmitted(u.cmd, started), u.uncopied)
	}

	progress := &follower{cmd: u.cmd, nodes: u.nodes}
	progress.isEnough = func(op *projects.OperationStatus) bool { return f.detach && op.Started }
	err = progress.follow(ctx, started)
	if ctx.Err() != nil {
		return err
	}
	return u.showResult(f, progress.op, errors.Join(err, u.uncopied))
}

// provide does the part of an update that needs this machine: it uploads the images, the data of volumes, and the
// secrets and configs. Only a change to a volume stops any service.
func (u *update) provide(f upFlags) error {
	if u.uninspected != nil {
		return u.uninspected
	}
	u.warnOfOrphans()
	if err := errors.Join(u.checkActiveRuns(), u.checkSettings()); err != nil {
		return err
	}
	if err := u.confirm(); err != nil {
		return err
	}

	if err := u.buildImages(f.noBuild); err != nil {
		return err
	}
	if built := u.builtUnits(); len(built) > 0 {
		err := u.applyImageVolumes(built)
		u.printWarnings()
		if err := errors.Join(err, u.uninspected); err != nil {
			return err
		}
	}
	if err := u.storeVolumes(); err != nil {
		return err
	}
	if err := u.removeExitedOneOffs(); err != nil {
		return err
	}

	items, err := u.stageItems(false)
	for _, item := range items {
		u.warnOfReplacements(item)
		output.Notef(u.cmd, "%s: stored version %d", item.Item, item.Current)
		if item.Kind == catalog.Secret && item.Previous == 0 {
			u.warnOfReadOnlySecret(item.Name)
		}
	}
	for _, unit := range u.units {
		if unit.Kind != translate.Service && unit.Name != u.oneOff && !u.keepsDeployed(unit) {
			u.refreshJobImage(unit)
		}
	}
	return err
}

// confirm has the leader check the update before anything is built or changed, and asks before it stops work.
func (u *update) confirm() error {
	if _, err := u.stageItems(true); err != nil {
		return err
	}
	plan, err := u.fetchPlan()
	if err != nil {
		return err
	}
	u.conflict = plan.Conflict

	if u.oneOff == "" && !u.isConfirmed {
		if err := preview.ConfirmChanges(u.cmd, plan.Changes); err != nil {
			return err
		}
	}
	for _, id := range plan.Runs {
		isChanged := slices.ContainsFunc(plan.Changes, func(c marathon.DefinitionChange) bool { return c.ID == id })
		if j := u.current.job(id); j != nil && !isChanged && len(j.ActiveRuns) == 0 && u.oneOff != j.name() {
			warnOfRerun(u.cmd, j)
		}
	}
	return u.approveStops()
}

// finalSubmission adds the flags that change nothing in a plan.
func (u *update) finalSubmission(f upFlags) (projects.Submission, error) {
	sub, err := u.submission()
	sub.Message = f.message
	sub.StopTimeout = f.stopTimeout.seconds
	if err != nil || sub.StopTimeout == nil {
		return sub, err
	}

	restarting, err := u.restarting() // only a service without instances can have another grace period
	for i, unit := range u.units {
		sub.Units[i].Restart = slices.Contains(restarting, unit.ID)
	}
	return sub, err
}

func showSubmitted(c *cobra.Command, started projectapi.Started) error {
	op := started.Project.Operation(started.Operation)
	if op.Release == 0 {
		return output.Result(c, op, "nothing has changed, so there is no new release")
	}
	return output.Result(c, op, "submitted release %d: see `muster compose -p %s history`",
		op.Release, started.Project.Name)
}

// showResult prints the state of the project after a release. failure is the release's error, or nil.
func (u *update) showResult(f upFlags, op *projects.OperationStatus, failure error) error {
	state, err := fetchDeployed(u.cmd.Context(), u.nodes, u.project.Name)
	if err != nil {
		return errors.Join(failure, err)
	}
	u.printNodeWarnings(state)

	if op.Failure != nil && op.State != projects.Undone {
		for _, a := range state.active().named([]string{op.Failure.Name}).services {
			if a.Instances > 0 && a.Exited.Failure() == nil {
				return fmt.Errorf("%w\nThe cluster keeps trying to start it; `muster compose down` stops the project", failure)
			}
		}
	}
	if failure != nil {
		return failure
	}

	for _, unit := range u.units {
		warnIfMoved(u.cmd, u.current.service(unit.ID), state.service(unit.ID))
	}
	if err := u.checkPorts(state, !f.detach); err != nil {
		return err
	}
	return showStatus(u.cmd, state)
}

func (u *update) warnOfReadOnlySecret(name string) {
	for _, item := range u.project.Items {
		if item.Kind == catalog.Secret && item.Name == name && item.VariableKey != "" {
			warnf(u.cmd, "%s: is mounted read-only; in Docker, root can change it", item.VariableKey)
		}
	}
}
