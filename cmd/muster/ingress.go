package main

import (
	"github.com/spf13/cobra"

	"muster/cmd/muster/cli"
	"muster/node/ingress"
)

// ingressProxyCommand returns the command that runs the ingress proxy. The daemon starts it on ingress nodes.
func ingressProxyCommand() *cobra.Command {
	return &cobra.Command{
		Use: ingress.Command + " CONFIG", Short: "Run the ingress proxy", Args: cli.ExactlyOne("CONFIG"), Hidden: true,
		RunE: func(c *cobra.Command, args []string) error { return ingress.Main(c.Context(), args[0]) },
	}
}
