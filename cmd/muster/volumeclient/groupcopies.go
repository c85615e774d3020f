package volumeclient

import (
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"slices"

	"github.com/spf13/cobra"

	"muster/cmd/muster/cli"
	"muster/node/client"
	"muster/node/frameworks/services/marathon"
	"muster/node/frameworks/storage"
)

// CopiesDeletedWith returns the standby and retained copies that are deleted with a service, or with a group volume by
// its storage.GroupVolumeID.
func CopiesDeletedWith(c *cobra.Command, nodes *client.Client, owner string) ([]marathon.VolumeSet, error) {
	var list marathon.VolumeList
	if err := nodes.GetJSON(c.Context(), "/v2/volumes?groupVolumes=true", &list); err != nil {
		return nil, fmt.Errorf("list the copies of %s: %w", PlainName(owner), err)
	}
	return slices.DeleteFunc(list.Volumes, func(set marathon.VolumeSet) bool {
		return set.ServiceID != owner || !isCopyState(set.State)
	}), nil
}

// DeleteCopiesOf moves the copies of a group volume to the trash, as the deletion of a service does with its own. The
// leader cannot do that unasked, because it cannot tell a deleted group volume from one that is being replaced.
func DeleteCopiesOf(c *cobra.Command, nodes *client.Client, group, name string) error {
	copies, err := CopiesDeletedWith(c, nodes, storage.GroupVolumeID(group, name))
	if err != nil {
		return err
	}
	for _, set := range copies {
		if err := deleteSet(c, nodes, set); err != nil && !cli.HasStatus(err, http.StatusNotFound) {
			return fmt.Errorf("delete %s: %w", DescribeCopy(set), cli.FormatAPIError(err))
		}
	}
	return nil
}

func deleteSet(c *cobra.Command, nodes *client.Client, set marathon.VolumeSet) error {
	return nodes.SendJSON(c.Context(), http.MethodDelete, "/v2/volumes/"+url.PathEscape(set.InstanceID), nil, nil)
}

func isCopyState(state string) bool { return state == storage.Standby || state == storage.Retained }

func sortSets(sets map[string]marathon.VolumeSet) (sorted []marathon.VolumeSet) {
	for _, id := range slices.Sorted(maps.Keys(sets)) {
		sorted = append(sorted, sets[id])
	}
	return sorted
}
