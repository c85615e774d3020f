package service

import (
	"net/url"

	"github.com/spf13/cobra"

	"muster/cmd/muster/resolve"
	"muster/cmd/muster/serviceclient"
	"muster/node/client"
)

// A backup or a restore covers all volumes with a common writer. The leader chooses them.

const singleVolumeFlag = "single-volume"

// coversWriter reports whether a command has the flag --single-volume, and it is not set.
func coversWriter(c *cobra.Command) bool {
	single, err := c.Flags().GetBool(singleVolumeFlag)
	return err == nil && !single
}

// standsForSeveralVolumes reports whether the leader applies a command to several volumes if it gets a name. It returns
// false after a failure, which the request that follows reports.
func standsForSeveralVolumes(c *cobra.Command, nodes *client.Client, name string) bool {
	if !coversWriter(c) || (c.Name() != "backup" && c.Name() != "restore") {
		return false
	}
	var response struct{ Volumes []string }
	err := nodes.GetJSON(c.Context(), "/v2/backups?"+url.Values{"service": {name}}.Encode(), &response)
	return err == nil && len(response.Volumes) > 0
}

// resolveNodeOrHost is like resolveNodeFlag, but returns the node's host name if the volumes have no indexes yet.
func resolveNodeOrHost(c *cobra.Command, nodes *client.Client, name string) (host string, _ error) {
	err := resolveNodeFlag(c, nodes, name)
	if err == nil || !standsForSeveralVolumes(c, nodes, name) {
		return "", err
	}
	if indexed, listErr := serviceclient.GetVolumes(c, nodes, name); listErr != nil || len(indexed) > 0 {
		return "", err
	}
	agent, err := resolve.Agent(c.Context(), nodes, c.Flag("node").Value.String())
	return agent.Hostname, err
}
