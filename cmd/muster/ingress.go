package main

import (
	"github.com/spf13/cobra"

	"muster/cmd/muster/cli"
	"muster/node/ingress"
)

// ingressProxyCommand is the process that the daemon starts on an ingress node.
func ingressProxyCommand() *cobra.Command {
	return &cobra.Command{
		Use: ingress.Command + " CONFIG", Short: "Run the ingress proxy", Args: cli.ExactlyOne("CONFIG"), Hidden: true,
		RunE: func(c *cobra.Command, args []string) error { return ingress.Main(c.Context(), args[0]) },
	}
}
