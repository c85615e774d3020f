package cluster

import (
	"fmt"

	"github.com/spf13/cobra"

	"muster/cmd/muster/resolve"
	"muster/cmd/muster/serviceclient"
	"muster/cmd/muster/volumeclient"
	"muster/node/client"
	"muster/node/frameworks/services/marathon"
)

// moveVolumesOff moves each instance that has volumes on an agent to another node. It moves one at a time, so that each
// choice of a node sees the result of the previous one.
func moveVolumesOff(c *cobra.Command, nodes *client.Client, t resolve.Target) error {
	var response struct{ Volumes []marathon.VolumeSet }
	if err := nodes.GetJSON(c.Context(), "/v2/volumes", &response); err != nil {
		return fmt.Errorf("list the volumes of services: %w", err)
	}
	serviceclient.WarnAboutFilesOn(c, nodes, t.ID)
	for _, v := range response.Volumes {
		if v.AgentID != t.ID || v.Index == nil {
			continue
		}
		if err := volumeclient.MoveAway(c, nodes, v.ServiceID, *v.Index); err != nil {
			return fmt.Errorf("%s was not drained: %v", v.Host, err)
		}
	}
	return nil
}
