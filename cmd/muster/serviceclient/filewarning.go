package serviceclient

import (
	"encoding/json"
	"slices"

	"github.com/spf13/cobra"

	"muster/cmd/muster/cli"
	"muster/cmd/muster/output"
	"muster/node/client"
	"muster/node/frameworks/services/marathon"
	"muster/offers/extension/composelabel"
)

// FileAgents returns the sorted IDs of the agents that store the files of a Compose service's containers, including
// stopped ones. It returns nil for a global service, whose containers never move.
func FileAgents(a *marathon.App) (agents []string) {
	if a.IsGlobal() {
		return nil
	}
	var stopped struct{ Agents []string }
	if a.Instances == 0 && a.Labels[composelabel.Stopped] != "true" &&
		json.Unmarshal([]byte(a.Labels[composelabel.Suspended]), &stopped) == nil {
		agents = stopped.Agents
	}
	for _, e := range a.Exited {
		if e.KeepsFiles {
			agents = append(agents, e.Agent)
		}
	}
	if a.Tasks != nil {
		for _, t := range *a.Tasks {
			if t.KeepsFiles {
				agents = append(agents, t.SlaveID)
			}
		}
	}
	slices.Sort(agents)
	return slices.Compact(agents)
}

// WarnAboutFilesOn prints a warning for each Compose service that has containers on an agent that is being vacated.
func WarnAboutFilesOn(c *cobra.Command, nodes *client.Client, agent string) {
	var list struct{ Apps []*marathon.App }
	if err := nodes.GetJSON(c.Context(), "/v2/apps?embed=apps.tasks&label=muster.compose.project", &list); err != nil {
		output.Notef(c, "warning: failed to check for Compose containers on this node: %v", cli.DescribeError(err, nodes))
	}
	for _, a := range list.Apps {
		if slices.Contains(FileAgents(a), agent) {
			WarnAboutFiles(c, a)
		}
	}
}

// WarnAboutFiles prints a warning if a service has containers whose files a move would lose.
func WarnAboutFiles(c *cobra.Command, a *marathon.App) {
	if len(FileAgents(a)) > 0 {
		output.Notef(c, "warning: a container of %s loses its files outside volumes if it moves to another node", a.ID)
	}
}
