package compose

import (
	"encoding/json"
	"errors"
	"maps"
	"slices"
	"strconv"

	"github.com/spf13/cobra"

	"muster/cmd/muster/cli"
	"muster/cmd/muster/serviceclient"
	"muster/node/client"
	"muster/node/frameworks/definition"
	"muster/node/frameworks/services"
	"muster/node/frameworks/services/marathon"
	"muster/offers/extension/composelabel"
)

// suspendedLabel marks a service that `stop` has scaled to zero. It holds a suspension as JSON.
const suspendedLabel = composelabel.Suspended

// suspension holds the fields that `start` restores.
type suspension struct {
	Instances int                   `json:"instances"`
	Mode      string                `json:"mode,omitempty"`
	Autoscale *definition.Autoscale `json:"autoscale,omitempty"`
	Rollout   *definition.Rollout   `json:"rollout,omitempty"`
	Agents    []string              `json:"agents,omitempty"` // see service.FileAgents
}

// suspensionOf returns false unless a service is still as `stop` has left it.
func suspensionOf(a *marathon.App) (s suspension, ok bool) {
	ok = a.Instances == 0 && !a.CountIsManaged() && json.Unmarshal([]byte(a.Labels[suspendedLabel]), &s) == nil
	return s, ok
}

// suspended returns a definition that runs nothing until it is resumed.
func suspended(a *marathon.App) *definition.App {
	next := a.Stopped()
	next.Labels = maps.Clone(a.Labels)
	if _, ok := suspensionOf(a); !ok {
		s := suspension{a.Instances, a.Replication, a.Autoscale, a.UpgradeStrategy.Rollout, serviceclient.FileAgents(a)}
		text, _ := json.Marshal(s) // from JSON
		next.Labels[suspendedLabel] = string(text)
	}
	return next
}

func (s suspension) resume(a *marathon.App) *definition.App {
	next := a.WithCount(s.Instances)
	next.Replication, next.Autoscale, next.UpgradeStrategy.Rollout = s.Mode, s.Autoscale, s.Rollout
	next.Labels = maps.Clone(a.Labels)
	delete(next.Labels, suspendedLabel)
	delete(next.Labels, composelabel.StopTimeout)
	return next
}

// stopTimeout is the value of -t in seconds, or "" for each service's stop_grace_period.
type stopTimeout string

func (*stopTimeout) Type() string     { return "seconds" }
func (t *stopTimeout) String() string { return string(*t) }

func (t *stopTimeout) Set(text string) error {
	if _, err := strconv.ParseUint(text, 10, 31); err != nil {
		return errors.New("expected a number of seconds")
	}
	*t = stopTimeout(text)
	return nil
}

func (t *stopTimeout) add(c *cobra.Command, name string) {
	c.Flags().VarP(t, name, "t", "time that a service's containers get to exit (default: its stop_grace_period)")
}

func stopCommand(files *projectFiles) *cobra.Command {
	var timeout stopTimeout
	run := func(c *cobra.Command, nodes *client.Client, args []string) error {
		s, err := newSelection(c, nodes, files, args)
		if err == nil {
			err = s.deployed().checkKeepsFiles()
		}
		if err == nil {
			err = cli.ApproveEffects(c, s.deployed().stopEffects()...)
		}
		if err == nil {
			err = stop(c, nodes, s.deployed(), timeout, suspended)
		}
		if err == nil {
			s.deployed().report(c, "stopped")
		}
		return err
	}
	c := cli.ServiceCommand("stop [SERVICE…]", "Stop services without removing them", cobra.ArbitraryArgs, run)
	c.Long = `Stops the active runs of jobs, and then the services in reverse order of depends_on. Volumes, published ports
and schedules are kept, and so are the files in the containers of services.

A service stops on all nodes. For a single node, see "muster compose restart --node" and "muster node drain".`
	c.Example = `  muster compose stop worker`
	timeout.add(c, "timeout")
	return cli.MarkDestructive(c)
}

// keepsFiles reports whether all of a service's containers have a persistent writable layer.
func keepsFiles(a *marathon.App) bool {
	return !slices.ContainsFunc(a.Exited, func(e *services.Exit) bool { return !e.KeepsFiles }) &&
		(a.Running == 0 || !slices.ContainsFunc(*a.Tasks, func(t marathon.Task) bool { return !t.KeepsFiles }))
}

// stop stops the runs of jobs, and replaces the definition of each service with one that has no instances.
func stop(
	c *cobra.Command, nodes *client.Client, d *deployed, timeout stopTimeout, define func(*marathon.App) *definition.App,
) error {
	ctx := c.Context()
	for _, group := range d.stopOrder() {
		for _, j := range group.jobs {
			if err := stopRuns(ctx, nodes, j); err != nil {
				return err
			}
		}
		for _, a := range group.services {
			next := define(a)
			if delete(next.Labels, composelabel.StopTimeout); timeout != "" {
				next.Labels[composelabel.StopTimeout] = string(timeout)
			}
			if _, err := putServices(ctx, nodes, next); err != nil {
				return err
			}
		}
		if err := errors.Join(awaitJobsStopped(ctx, nodes, group.jobs), awaitStopped(c, nodes, group)); err != nil {
			return err
		}
	}
	return nil
}
