package volumeclient

import (
	"fmt"
	"net/http"
	"net/url"
	"path"
	"regexp"

	"github.com/spf13/cobra"

	"muster/node/apitypes"
	"muster/node/client"
	"muster/node/frameworks/placement"
	"muster/node/frameworks/services/marathon"
	"muster/node/frameworks/storage"
	"muster/offers/extension/claimvolume"
)

// OfService returns the persistent volumes of a service on the nodes that respond.
func OfService(c *cobra.Command, nodes *client.Client, service string) ([]Stored, error) {
	all, err := fetchInventory(c, nodes)
	for n, v := range all.Volumes {
		all.Volumes[n] = v.asCopy()
	}
	return all.where(func(v Stored) bool { return v.isInstanceVolume() && v.Owner == service }), err
}

// OfGroupVolume is OfService for a tracked group volume, whose copies are sets.
func OfGroupVolume(c *cobra.Command, nodes *client.Client, id string, sets []marathon.VolumeSet) ([]Stored, error) {
	all, err := fetchInventory(c, nodes)
	return all.ofGroupVolume(id, sets), err
}

// ofGroupVolume also returns the live copies, whose instance IDs only the leader knows.
func (all inventory) ofGroupVolume(id string, sets []marathon.VolumeSet) (found []Stored) {
	for _, v := range all.Volumes {
		if v = v.asCopy(); v.isInstanceVolume() && v.Owner == id {
			found = append(found, v)
		} else if !v.trashed() && v.isLiveCopyOf(id) {
			for _, set := range sets {
				if set.Index != nil && set.Host == v.host && set.State != storage.Lost {
					v.Instance = set.InstanceID
					found = append(found, v)
				}
			}
		}
	}
	return found
}

// isLiveCopyOf reports whether a node's volume is where tasks mount the tracked volume with an ID.
func (v Stored) isLiveCopyOf(id string) bool {
	if v.Kind == apitypes.ClaimVolume {
		return storage.GroupVolumeID(claimvolume.Group, v.ID) == id
	}
	return v.Kind == apitypes.GroupVolume && v.name() == storage.GroupVolumePath(id)
}

// discardedCopy matches the path under which the trash has a copy of a group volume.
var discardedCopy = regexp.MustCompile(`^(.+)~([0-9a-f]{8})$`)

// asCopy describes a discarded copy of a group volume as the leader would. It returns anything else unchanged.
func (v Stored) asCopy() Stored {
	parts := discardedCopy.FindStringSubmatch(path.Join(v.ID, v.Directory))
	if parts != nil && v.trashed() && v.Kind == apitypes.GroupVolume {
		v.Kind, v.Owner, v.Directory = apitypes.ServiceVolume, storage.GroupVolumeID(v.Owner, parts[1]), ""
		v.Instance = placement.InstanceID(v.Owner, parts[2]+"-0000-4000-8000-000000000000")
	}
	return v
}

func (v Stored) isDiscardedCopy() bool { return v.asCopy().Kind != v.Kind }

// recall has the leader take a copy of a group volume out of the trash.
func (v Stored) recall(c *cobra.Command, nodes *client.Client) error {
	q := url.Values{"host": {v.host}, "generation": {fmt.Sprint(v.Generation)}}
	route := "/v2/volumes/" + url.PathEscape(v.Instance) + "/undelete?" + q.Encode()
	if err := nodes.SendJSON(c.Context(), http.MethodPost, route, nil, nil); err != nil {
		return err
	}
	return await(c, func() (string, error) {
		all, err := fetchInventory(c, nodes)
		if len(all.where(func(e Stored) bool { return e.Entry == v.Entry })) > 0 {
			return v.Node + " to take the copy out of its trash", err
		}
		return "", err
	})
}

// Undelete brings a volume back from the trash, and waits until the leader knows it.
func (v Stored) Undelete(c *cobra.Command, nodes *client.Client) error {
	if v.Incomplete {
		return fmt.Errorf("it is a standby copy without a complete pass: choose another copy from `muster volume show %s`",
			PlainName(v.Owner))
	}
	if storage.GroupVolumePath(v.Owner) != "" {
		return v.recall(c, nodes)
	}
	_, err := undeleteOne(c, nodes, v)
	return err
}

// Named returns the volumes that are not in the trash and have a name from `muster volume list`.
func Named(c *cobra.Command, nodes *client.Client, name string) ([]Stored, error) {
	all, err := fetchInventory(c, nodes)
	return all.where(func(v Stored) bool { return !v.trashed() && (v.hasName(name) || v.hasName("/"+name)) }), err
}
