package serviceclient

import (
	"slices"

	"github.com/spf13/cobra"

	"muster/cmd/muster/cli"
	"muster/cmd/muster/output"
	"muster/node/client"
	"muster/node/frameworks/services/marathon"
)

// WarnAboutFilesOn prints a warning for each Compose service that has containers on an agent that is being vacated.
func WarnAboutFilesOn(c *cobra.Command, nodes *client.Client, agent string) {
	var list struct{ Apps []*marathon.App }
	if err := nodes.GetJSON(c.Context(), "/v2/apps?embed=apps.tasks&label=muster.compose.project", &list); err != nil {
		output.Notef(c, "warning: failed to check for Compose containers on this node: %v", cli.DescribeError(err, nodes))
	}
	for _, a := range list.Apps {
		if slices.Contains(a.FileAgents(), agent) {
			WarnAboutFiles(c, a)
		}
	}
}

// WarnAboutFiles prints a warning if a service has containers whose files a move would lose.
func WarnAboutFiles(c *cobra.Command, a *marathon.App) {
	if len(a.FileAgents()) > 0 {
		output.Notef(c, "warning: a container of %s loses its files outside volumes if it moves to another node", a.ID)
	}
}
