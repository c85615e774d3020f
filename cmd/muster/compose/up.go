package compose

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"muster/cmd/muster/cli"
	"muster/cmd/muster/output"
	"muster/cmd/muster/preview"
	"muster/node/client"
	"muster/node/secrets/catalog"
)

type upFlags struct {
	updateFlags
	detach, noBuild bool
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
	c.Long = `Builds the images, stores the secrets and configs, and starts the services in the order of depends_on.
Only services that have changed are restarted. If a service fails, the command prints the reason and the end of its log.

With SERVICE, it deploys only those services and their dependencies.

With --dry-run, the cluster validates the project, and the command shows the changes. It builds no images.`
	c.Example = `  muster compose up
  muster compose up --dry-run
  muster compose -f compose.yaml -f production.yaml up web`
	c.Flags().BoolVarP(&f.detach, "detach", "d", false, "wait only until new services have started and updates are stable")
	c.Flags().BoolVar(&f.noBuild, "no-build", false, "use the deployed images instead of building them")
	f.addDockerFlags(c)
	f.add(c)
	cli.AddDryRunFlag(c)
	cli.RejectWithDryRun(c, "always-recreate-deps", "force-recreate", "no-build", "no-deps", "no-recreate", "pull", "scale")
	c.Flags().BoolP("yes", "y", false, "confirm the change in advance") // with Docker Compose's shorthand
	for _, name := range []string{"build", "wait"} {                    // habits from Docker Compose
		c.Flags().Bool(name, true, "has no effect, because it is the default")
		_ = c.Flags().MarkHidden(name) // cannot fail: the flag is defined above
	}
	c.PreRun = func(c *cobra.Command, _ []string) { f.detach = f.detach && !c.Flags().Changed("wait") }
	return cli.MarkDestructive(c)
}

func (u *update) up(f upFlags) error {
	if u.uninspected != nil {
		return u.uninspected
	}
	u.warnOfOrphans()
	if err := errors.Join(u.checkActiveRuns(), u.checkSettings()); err != nil {
		return err
	}
	items, err := u.storeItems(true)
	if err != nil {
		return err
	}
	changes, err := u.serviceChanges(items) // before anything is built or changed
	if err == nil && u.oneOff == "" {
		err = preview.ConfirmChanges(u.cmd, changes)
	}
	if err == nil {
		err = u.approveStops()
	}
	if err != nil {
		return err
	}
	if err := u.buildImages(f.noBuild); err != nil {
		return err
	}
	if built := u.builtUnits(); len(built) > 0 {
		err := u.applyImageVolumes(built)
		if u.printWarnings(); err != nil || u.uninspected != nil {
			return errors.Join(err, u.uninspected)
		}
	}
	if err := u.storeVolumes(); err != nil {
		return err
	}
	if err := u.removeExitedOneOffs(); err != nil {
		return err
	}
	if err := u.stopRecreated(f.stopTimeout); err != nil {
		return err
	}
	if items, err = u.storeItems(false); err != nil {
		return err
	}
	for _, item := range items {
		u.warnOfReplacements(item)
		output.Notef(u.cmd, "%s: stored version %d", item.Item, item.Current)
		if item.Kind == catalog.Secret && item.Previous == 0 {
			u.warnOfReadOnlySecret(item.Name)
		}
	}
	if changes, err = u.serviceChanges(nil); err != nil {
		return err
	}
	if err := remove(u.cmd, u.nodes, u.obsolete(), true); err != nil {
		return err
	}
	if err := u.releaseMovedPorts(); err != nil {
		return err
	}
	ctx := u.cmd.Context()
	if f.timeout > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeoutCause(ctx, f.timeout, fmt.Errorf("not ready after %v", f.timeout))
		defer cancel()
	}
	state, err := newRollout(u, changes, items, f.detach).run(ctx)
	if err == nil && !f.detach {
		err = u.checkPorts(state)
	} else if err == nil && u.oneOff == "" {
		state, err = u.awaitContainers(ctx, state)
	}
	err = errors.Join(err, u.uncopied)
	if err != nil || u.oneOff != "" {
		return err
	}
	u.printNodeWarnings(state)
	return showStatus(u.cmd, state)
}

func (u *update) warnOfReadOnlySecret(name string) {
	for _, item := range u.project.Items {
		if item.Kind == catalog.Secret && item.Name == name && item.VariableKey != "" {
			warnf(u.cmd, "%s: is mounted read-only; in Docker, root can change it", item.VariableKey)
		}
	}
}
