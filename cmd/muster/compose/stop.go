package compose

import (
	"errors"
	"slices"
	"strconv"

	"github.com/spf13/cobra"

	"muster/cmd/muster/cli"
	"muster/node/client"
	"muster/node/frameworks/projects"
	"muster/node/frameworks/services"
	"muster/node/frameworks/services/marathon"
	"muster/offers/extension/composelabel"
)

// suspendedLabel marks a service that `stop` has scaled to zero.
const suspendedLabel = composelabel.Suspended

// stopTimeout is the value of -t.
type stopTimeout struct {
	seconds *int // nil for each service's stop_grace_period
}

func (*stopTimeout) Type() string { return "seconds" }

func (t *stopTimeout) String() string {
	if t.seconds == nil {
		return ""
	}
	return strconv.Itoa(*t.seconds)
}

func (t *stopTimeout) Set(text string) error {
	n, err := strconv.ParseUint(text, 10, 31)
	if err != nil {
		return errors.New("expected a number of seconds")
	}
	t.seconds = new(int(n))
	return nil
}

func (t *stopTimeout) add(c *cobra.Command, name string) {
	c.Flags().VarP(t, name, "t", "time that a service's containers get to exit (default: its stop_grace_period)")
}

func stopCommand(files *projectFiles) *cobra.Command {
	var timeout stopTimeout
	run := func(c *cobra.Command, nodes *client.Client, args []string) error {
		s, err := newSelection(c, nodes, files, args)
		if err != nil {
			return err
		}
		if err := s.deployed().checkKeepsFiles(); err != nil {
			return err
		}
		if err := cli.ApproveEffects(c, s.deployed().stopEffects()...); err != nil {
			return err
		}
		_, err = executeCommand(c, nodes, s.project, projects.Stop, s.deployed(), projects.Command{Timeout: timeout.seconds})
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
