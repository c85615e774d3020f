package main

import (
	"os"

	"github.com/spf13/cobra"

	"muster/cmd/muster/cli"
	"muster/cmd/muster/daemon"
	"muster/cmd/muster/doctor"
	"muster/cmd/muster/embedded"
	"muster/cmd/muster/migrate"
	"muster/cmd/muster/simulate"
	nodemigrate "muster/node/migrate"
	"muster/node/network/ingress"
	"muster/node/network/publish"
)

// runEmbedded runs an embedded program instead of the CLI, if the process was started as one.
func runEmbedded() { embedded.Main() }

func arguments() []string { return nodemigrate.Arguments(os.Args[1:]) }

// linuxCommands returns the commands that work with a node's own files or share code with the daemon.
func linuxCommands() platformCommands {
	return platformCommands{
		top:     append(daemon.Commands(), doctor.Command(), ingressProxyCommand(), portForwarderCommand()),
		cluster: append(daemon.ClusterCommands(), simulate.Commands()...),
		node:    append(daemon.NodeCommands(), migrate.Command()),
	}
}

// ingressProxyCommand returns the command that runs the ingress proxy. The daemon starts it on ingress nodes.
func ingressProxyCommand() *cobra.Command {
	return &cobra.Command{
		Use: ingress.Command + " CONFIG", Short: "Run the ingress proxy", Args: cli.ExactlyOneArg("CONFIG"), Hidden: true,
		RunE: func(c *cobra.Command, args []string) error { return ingress.Main(c.Context(), args[0]) },
	}
}

// portForwarderCommand returns the command that serves published ports. The daemon starts it when it is needed.
func portForwarderCommand() *cobra.Command {
	return &cobra.Command{
		Use: publish.Command + " CONFIG", Short: "Forward published ports", Args: cli.ExactlyOneArg("CONFIG"), Hidden: true,
		RunE: func(c *cobra.Command, args []string) error { return publish.Main(c.Context(), args[0]) },
	}
}
