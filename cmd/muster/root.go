package main

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"muster/cmd/muster/cluster"
	"muster/cmd/muster/compose"
	"muster/cmd/muster/csi"
	"muster/cmd/muster/desired"
	"muster/cmd/muster/example"
	"muster/cmd/muster/image"
	"muster/cmd/muster/instances"
	"muster/cmd/muster/job"
	"muster/cmd/muster/kubernetes"
	"muster/cmd/muster/network"
	"muster/cmd/muster/output"
	"muster/cmd/muster/profiles"
	"muster/cmd/muster/proxy"
	"muster/cmd/muster/remote"
	"muster/cmd/muster/resources"
	"muster/cmd/muster/rollouts"
	"muster/cmd/muster/secret"
	"muster/cmd/muster/service"
	"muster/cmd/muster/snapshots"
	"muster/cmd/muster/tasks"
	"muster/cmd/muster/top"
	"muster/cmd/muster/upgrade"
	"muster/cmd/muster/user"
	"muster/cmd/muster/volume"
)

// rootFor returns a root command that can run args. Building all commands would delay each task by milliseconds,
// and cost each daemon a megabyte for as long as it runs.
func rootFor(args []string) *cobra.Command {
	if len(args) == 0 {
		return root()
	}

	var only *cobra.Command
	switch args[0] {
	case "run":
		only = tasks.RunCommand()
	case "version":
		only = versionCommand()
	case "daemon":
		top := linuxCommands().top
		only = top[slices.IndexFunc(top, func(c *cobra.Command) bool { return c.Name() == "daemon" })]
	default:
		return root()
	}

	c := emptyRoot()
	c.AddCommand(only)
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
Create a cluster:         muster init --start
Add a node:               muster join --start TOKEN
Run a command:            muster run --follow -- echo hello
See what is wrong:        muster status

The manual begins at deploy/docs/README.md, in muster's source tree and in its documentation directory:
/usr/share/doc/muster for the Debian package, and /usr/local/share/doc/muster for the tarball.`,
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

	standardUsage := c.UsageFunc()
	c.SetUsageFunc(func(c *cobra.Command) error {
		output.ShortenSwitches(c.LocalFlags(), c.InheritedFlags())
		return standardUsage(c)
	})
	return c
}

// root returns the root command with all subcommands, grouped by purpose.
func root() *cobra.Command {
	c := emptyRoot()
	linux := linuxCommands()
	c.AddCommand(slices.Concat(
		linux.top, cluster.Commands(), resources.Commands(), tasks.Commands(), service.Commands(), job.Commands(),
		image.Commands(), secret.Commands(), user.Commands(), compose.Commands(),
		desired.Commands(compose.PlanRelease),
	)...)
	c.AddCommand(versionCommand(), manualCommand(), network.Command(), upgrade.Command(), kubernetes.Command(),
		rollouts.Command(upgrade.Subject(), profiles.Subject()))

	// These nouns have subcommands in several packages.
	at := func(path string) *cobra.Command { return findCommand(c, strings.Fields(path)) }
	at("cluster").AddCommand(linux.cluster...)
	at("cluster").AddCommand(user.AuditCommand(), top.Command(), service.SavingsCommand())
	at("cluster snapshot").AddCommand(snapshots.Commands()...)
	at("framework").AddCommand(proxy.Command())
	at("node").AddCommand(slices.Concat(linux.node, remote.Commands(), resources.NodeCommands(), rollouts.RestartCommands())...)
	at("node").AddCommand(profiles.Command())
	at("service").AddCommand(instances.Commands()...)
	at("volume").AddCommand(slices.Concat(volume.Commands(), service.VolumeCommands())...)
	at("volume").AddCommand(csi.Command())
	example.AddFlags(at("export"), at("apply"), desired.Create)

	addListAliases(c)
	addHelpGroups(c)
	addCompletionCommand(c)
	return c
}

// addCompletionCommand adds cobra's command, and presents its subcommands as the argument that they are.
func addCompletionCommand(root *cobra.Command) {
	root.InitDefaultCompletionCmd()
	c := findCommand(root, []string{"completion"})
	c.Use, c.Short = "completion bash|fish|powershell|zsh", "Print the completion script for a shell"
	c.Long = "Prints the completion script for a shell. Add --help after the shell's name to see how to install it."
	c.Example = "  source <(muster completion bash)"
	c.RunE = func(c *cobra.Command, _ []string) error {
		return errors.New("name a shell: bash, fish, powershell or zsh")
	}
	for _, shell := range c.Commands() {
		shell.Hidden = true
	}
}

// checkSubcommand returns an error if the subcommand of a command group is missing or unknown, also after `help`.
// Without it, cobra prints the help and exits with 0.
func checkSubcommand(root *cobra.Command, args []string) error {
	afterHelp := len(args) > 1 && args[0] == "help" && args[1] != "help"
	if afterHelp {
		args = args[1:]
		if _, _, err := root.Find(args); err != nil {
			return err
		}
	}
	group, rest, err := root.Find(args)
	if err != nil || group.Runnable() {
		return nil // the command is valid, or cobra reports the error itself
	}

	// Only the flag parser can tell a flag's value from a subcommand.
	group.InitDefaultHelpFlag()
	flagErr := group.ParseFlags(rest) // cobra reports the same error, unless an unknown subcommand comes first
	wantsHelp := group.Flags().Changed("help")
	words := group.Flags().Args()
	if len(words) > 0 && (!wantsHelp || findCommand(group, words[:1]) == nil) {
		return fmt.Errorf("unknown command %q for %q: see `%s --help`", words[0], group.CommandPath(), group.CommandPath())
	}
	if flagErr != nil || wantsHelp || afterHelp || group == root {
		return nil
	}
	return fmt.Errorf("%q needs a subcommand\n\n%s", group.CommandPath(), strings.TrimSpace(group.UsageString()))
}
