package cluster

import (
	"fmt"
	"slices"

	"github.com/spf13/cobra"

	"muster/cmd/muster/resolve"
	"muster/cmd/muster/serviceclient"
	"muster/cmd/muster/volumeclient"
	"muster/node/client"
	"muster/node/frameworks/services/marathon"
)

// allVolumesPath lists persistent and group volumes. A leader of 0.7.0 omits some of the latter without untracked.
const allVolumesPath = "/v2/volumes?groupVolumes=true&untracked=true"

// moveVolumesOff moves the volumes on an agent to other nodes. It moves one at a time, so that each choice of a node
// sees the result of the previous one. A move takes the volumes along that have the same users.
func moveVolumesOff(c *cobra.Command, nodes *client.Client, t resolve.Target) error {
	serviceclient.WarnAboutFilesOn(c, nodes, t.ID)
	name := func(v marathon.VolumeSet) string { return fmt.Sprint(v.ServiceID, " ", *v.Index) }
	for tried := map[string]bool{}; ; {
		var response struct{ Volumes []marathon.VolumeSet }
		if err := nodes.GetJSON(c.Context(), allVolumesPath, &response); err != nil {
			return fmt.Errorf("list the volumes of services: %w", err)
		}
		left := slices.DeleteFunc(response.Volumes, func(v marathon.VolumeSet) bool {
			return v.AgentID != t.ID || v.Index == nil || tried[name(v)]
		})
		if len(left) == 0 {
			return nil
		}
		v := left[max(slices.IndexFunc(left, func(v marathon.VolumeSet) bool { return v.GroupVolume == "" }), 0)]
		tried[name(v)] = true
		if err := volumeclient.MoveAway(c, nodes, v); err != nil {
			return fmt.Errorf("%s was not drained: %v", v.Host, err)
		}
	}
}
