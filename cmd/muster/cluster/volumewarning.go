package cluster

import (
	"fmt"

	"github.com/spf13/cobra"

	"muster/cmd/muster/cli"
	"muster/cmd/muster/output"
	"muster/cmd/muster/resolve"
	"muster/cmd/muster/serviceclient"
	"muster/node/client"
	"muster/node/frameworks/services/marathon"
	"muster/node/frameworks/storage"
)

// warnAboutVolumes prints a warning for each service instance that has persistent volumes on an agent. It is called
// before the agent is drained or, if permanent is set, removed. A failure to list the volumes does not stop the drain
// or removal. It also warns about the files of Compose containers.
func warnAboutVolumes(c *cobra.Command, nodes *client.Client, t resolve.Target, permanent bool) {
	serviceclient.WarnAboutFilesOn(c, nodes, t.ID)
	var response struct{ Volumes []marathon.VolumeSet }
	err := nodes.GetJSON(c.Context(), allVolumesPath, &response)
	if err != nil {
		output.Notef(c, "warning: failed to check for services with volumes on this node: %v", cli.DescribeError(err, nodes))
	}
	for _, v := range response.Volumes {
		if text := volumeWarning(v, permanent); text != "" && v.AgentID == t.ID {
			output.Notef(c, "warning: %s", text)
		}
	}
}

func volumeWarning(v marathon.VolumeSet, permanent bool) string {
	if v.Index == nil || v.State == storage.Spare && !permanent {
		return ""
	}
	if v.GroupVolume != "" {
		return groupVolumeWarning(v, permanent)
	}
	text := fmt.Sprintf("instance %d of %s has a persistent volume on %s", *v.Index, v.ServiceID, v.Host)
	if permanent {
		return text + ": its data stays behind, and the instance waits for a restore " +
			"(it starts on an empty volume if it is selfReplicating, or with lost_volumes=replace and no backups)"
	}
	return text + " and cannot move: it will be down until the node is reactivated (see --move-volumes)"
}

func groupVolumeWarning(v marathon.VolumeSet, permanent bool) string {
	users := nameUsers(v)
	if permanent {
		return fmt.Sprintf("the volume %s is on %s: its data stays behind, and %s wait for a recovery or a restore",
			v.GroupVolume, v.Host, users)
	}
	text := fmt.Sprintf("the volume %s is on %s: %s will be down until the node is reactivated",
		v.GroupVolume, v.Host, users)
	if v.Global {
		return text
	}
	return text + " (see --move-volumes)"
}

func nameUsers(v marathon.VolumeSet) string {
	if len(v.Users) == 0 && !storage.IsClaimVolume(v.ServiceID) { // the leader lists only services
		return "any jobs that mount it"
	}
	return "its users"
}
