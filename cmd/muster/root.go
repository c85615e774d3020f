package main

import (
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"muster/cmd/muster/cluster"
	"muster/cmd/muster/complete"
	"muster/cmd/muster/compose"
	"muster/cmd/muster/desired"
	"muster/cmd/muster/example"
	"muster/cmd/muster/image"
	"muster/cmd/muster/instances"
	"muster/cmd/muster/job"
	"muster/cmd/muster/kubernetes"
	"muster/cmd/muster/network"
	"muster/cmd/muster/remote"
	"muster/cmd/muster/resources"
	"muster/cmd/muster/rollouts"
	"muster/cmd/muster/secret"
	"muster/cmd/muster/service"
	"muster/cmd/muster/tasks"
	"muster/cmd/muster/top"
	"muster/cmd/muster/upgrade"
	"muster/cmd/muster/user"
)

// rootFor returns a root command that can run args. Building all commands would delay each task by milliseconds,
// and cost each daemon a megabyte for as long as it runs.
func rootFor(args []string) *cobra.Command {
	groups := map[string]func() []*cobra.Command{
		"run": tasks.Commands, "daemon": nodeCommands,
		"version": func() []*cobra.Command { return []*cobra.Command{versionCommand()} },
	}
	if len(args) == 0 || groups[args[0]] == nil {
		return root()
	}
	c := emptyRoot()
	c.AddCommand(slices.DeleteFunc(groups[args[0]](), func(sub *cobra.Command) bool { return sub.Name() != args[0] })...)
	return c
}

func emptyRoot() *cobra.Command {
	c := &cobra.Command{
		Use:   "muster",
		Short: "Run containers, services, jobs and Mesos frameworks on a cluster of Linux machines",
		Long: `muster runs containers, services, scheduled jobs and Mesos frameworks on Linux machines. Every node
runs the same daemon, and the nodes elect a leader among themselves. Frameworks can use the Mesos v1
HTTP API of any node.

Try it on this machine:   muster dev --nodes 3
Create a cluster:         muster init --admin NAME --start
Add a node:               muster join --start TOKEN
Run a command:            muster run -- echo hello`,
		Version:       version(),
		SilenceUsage:  true,
		SilenceErrors: true,
	}
	c.SetFlagErrorFunc(func(c *cobra.Command, err error) error {
		return fmt.Errorf("%w: see `%s --help`", err, c.CommandPath())
	})
	// Accept underscores in flag names (--docker_registry), as in settings and in Mesos's flags.
	c.SetGlobalNormalizationFunc(func(_ *pflag.FlagSet, name string) pflag.NormalizedName {
		return pflag.NormalizedName(strings.ReplaceAll(name, "_", "-"))
	})
	c.CompletionOptions.SetDefaultShellCompDirective(cobra.ShellCompDirectiveNoFileComp)
	return c
}

// root returns the root command with all subcommands, grouped by purpose.
func root() *cobra.Command {
	c := emptyRoot()
	c.AddCommand(versionCommand(), manualCommand())
	for _, commands := range [][]*cobra.Command{nodeCommands(), cluster.Commands(), resources.Commands(), tasks.Commands(), service.Commands(), job.Commands(), image.Commands(), secret.Commands(), {network.Command(), top.Command()}} {
		c.AddCommand(commands...)
	}
	c.AddCommand(user.Commands()...)
	c.AddCommand(desired.Commands()...)
	example.AddFlags(findCommand(c, []string{"export"}), findCommand(c, []string{"apply"}))
	c.AddCommand(upgrade.Command())
	c.AddCommand(compose.Commands()...)
	c.AddCommand(kubernetes.Command())
	findCommand(c, []string{"node"}).AddCommand(remote.Commands()...)
	findCommand(c, []string{"node"}).AddCommand(rollouts.Commands()...)
	findCommand(c, []string{"service"}).AddCommand(instances.Commands()...)
	complete.Add(c)
	arrangeCommands(c)
	findCommand(c, []string{"cluster"}).AddCommand(cluster.WebhookCommand(), cluster.SilenceCommand(), service.SavingsCommand())
	findCommand(c, []string{"task"}).AddCommand(tasks.FailuresCommand())
	return c
}

// checkSubcommand returns an error for an unknown subcommand of a command group. Without it, cobra prints the help and
// exits with 0.
func checkSubcommand(c *cobra.Command, args []string) error {
	holder, rest, err := c.Find(args)
	if err != nil || holder == c || holder.Runnable() || len(rest) == 0 || strings.HasPrefix(rest[0], "-") {
		return nil // the command is valid, or cobra reports the error itself
	}
	return fmt.Errorf("unknown command %q for %q: see `%s --help`", rest[0], holder.CommandPath(), holder.CommandPath())
}
