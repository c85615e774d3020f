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
	"muster/cmd/muster/csi"
	"muster/cmd/muster/desired"
	"muster/cmd/muster/example"
	"muster/cmd/muster/image"
	"muster/cmd/muster/instances"
	"muster/cmd/muster/job"
	"muster/cmd/muster/kubernetes"
	"muster/cmd/muster/network"
	"muster/cmd/muster/profiles"
	"muster/cmd/muster/proxy"
	"muster/cmd/muster/remote"
	"muster/cmd/muster/resources"
	"muster/cmd/muster/rollouts"
	"muster/cmd/muster/secret"
	"muster/cmd/muster/service"
	"muster/cmd/muster/tasks"
	"muster/cmd/muster/top"
	"muster/cmd/muster/upgrade"
	"muster/cmd/muster/user"
	"muster/cmd/muster/volume"
)

// rootFor returns a root command that can run args. Building all commands would delay each task by milliseconds,
// and cost each daemon a megabyte for as long as it runs.
func rootFor(args []string) *cobra.Command {
	groups := map[string]func() []*cobra.Command{
		"run": tasks.Commands, "daemon": nodeCommands,
		"version": func() []*cobra.Command { return []*cobra.Command{versionCommand()} },
	}
	if len(args) == 0 || groups[args[0]] == nil {
		c := root()
		preferForms(c, args)
		return c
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
Run a command:            muster run --follow -- echo hello
See what is wrong:        muster status`,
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
	c.AddCommand(slices.Concat(
		nodeCommands(), cluster.Commands(), resources.Commands(), tasks.Commands(), service.Commands(), job.Commands(),
		image.Commands(), secret.Commands(), user.Commands(), desired.Commands(), compose.Commands(),
	)...)
	c.AddCommand(versionCommand(), manualCommand(), network.Command(), top.Command(), upgrade.Command(),
		kubernetes.Command(), rollouts.Command(upgrade.Subject(), profiles.Subject()))
	addNoun := func(name, short string, commands ...*cobra.Command) {
		noun := &cobra.Command{Use: name, Short: short}
		noun.AddCommand(commands...)
		c.AddCommand(noun)
	}
	addNoun("cluster", "Set up alerts, read the audit log, and back up or recover the cluster",
		cluster.WebhookCommand(), cluster.SilenceCommand(), service.SavingsCommand())
	addNoun("framework", "Connect, inspect and remove Mesos frameworks", proxy.Command())
	addNoun("role", "Share resources with quotas, weights and reservations")
	addNoun("task", "List and stop tasks, read their logs and run commands in them", tasks.FailuresCommand())
	example.AddFlags(findCommand(c, []string{"export"}), findCommand(c, []string{"apply"}), desired.Create)
	findCommand(c, []string{"node"}).AddCommand(append(remote.Commands(), rollouts.RestartCommands()...)...)
	findCommand(c, []string{"node"}).AddCommand(profiles.Command())
	findCommand(c, []string{"volume"}).AddCommand(csi.Command())
	findCommand(c, []string{"volume"}).AddCommand(append(volume.Commands(), service.VolumeCommands()...)...)
	findCommand(c, []string{"service"}).AddCommand(instances.Commands()...)
	complete.Add(c)
	arrangeCommands(c)
	addCompletionCommand(c)
	return c
}

// addCompletionCommand adds cobra's command, and presents its subcommands as the argument that they are.
func addCompletionCommand(root *cobra.Command) {
	root.InitDefaultCompletionCmd()
	c := findCommand(root, []string{"completion"})
	c.Use, c.Short = "completion bash|fish|powershell|zsh", "Print the completion script for a shell"
	c.Long = "Prints the completion script for a shell. Add --help after the shell's name to see how to install it."
	c.RunE = func(c *cobra.Command, _ []string) error { return c.Help() }
	for _, shell := range c.Commands() {
		shell.Hidden = true
	}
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
