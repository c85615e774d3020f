package service

import (
	"net/url"
	"slices"

	"github.com/spf13/cobra"

	"muster/cmd/muster/output"
	"muster/cmd/muster/resolve"
	"muster/cmd/muster/serviceclient"
	"muster/node/apitypes"
	"muster/node/client"
	"muster/offers/registry/gate"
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

// warnOfEarlierLeader warns if a backup or a restore involves group volumes, and the leader ignores their writers.
func warnOfEarlierLeader(c *cobra.Command, nodes *client.Client, service string) {
	a, err := serviceclient.GetApp(c, nodes, service)
	if (err != nil || len(groupVolumesOf(a)) == 0) && len(trackedVolumes(c, nodes, service)) == 0 {
		return
	}
	view, err := resolve.Nodes(c.Context(), nodes)
	if err != nil { // the request that follows reports an outage
		return
	}
	isEarlierLeader := func(n apitypes.NodeView) bool { return n.Peer == view.Leader && n.Format < int(gate.V7) }
	if slices.ContainsFunc(view.Nodes, isEarlierLeader) {
		output.Notef(c, "warning: the leader runs an earlier release, so the %s omits any other volumes of the same "+
			"writer: stop that service, and run this command for each of them", c.Name())
	}
}
