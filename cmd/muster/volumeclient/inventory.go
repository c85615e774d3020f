package volumeclient

import (
	"fmt"
	"path"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"muster/cmd/muster/cli"
	"muster/cmd/muster/output"
	"muster/node/apitypes"
	"muster/node/client"
	"muster/node/frameworks/services/marathon"
	"muster/node/frameworks/storage"
)

// Stored is a volume or an entry in the trash. Entry is empty unless it is in the trash.
type Stored struct {
	apitypes.TrashEntry
	Node  string `json:"node"`
	State string `json:"state,omitempty"`

	host string // the node's host name
}

func (v Stored) trashed() bool { return v.Entry != "" }

// name returns the name by which other commands know the volume.
func (v Stored) name() string {
	switch v.Kind {
	case apitypes.GroupVolume:
		return path.Join(v.Owner, v.ID, v.Directory)
	case apitypes.ServiceVolume:
		_, rest, _ := strings.Cut(v.ID, "#")
		mount, _, found := strings.Cut(rest, "#")
		if !found { // a copy of a group volume
			mount = ""
		}
		return path.Join(v.shortID(), mount, v.Directory)
	}
	return path.Join(v.ID, v.Directory)
}

// shortID returns the ID that `muster service volumes` shows.
func (v Stored) shortID() string { return fmt.Sprintf("%.8s", v.ID[strings.LastIndex(v.ID, "#")+1:]) }

func (v Stored) hasName(name string) bool {
	if v.isDiscardedCopy() && name == storage.CopyID(v.asCopy().Instance) {
		return true
	}
	return name != "" && (name == v.Entry || name == v.name() ||
		v.Directory == "" && v.Kind == apitypes.ServiceVolume && (name == v.ID || name == v.shortID()))
}

func (v Stored) String() string {
	return fmt.Sprintf("volume %s of %s on %s", v.name(), PlainName(v.Owner), v.Node)
}

// inventory is what the nodes hold. The trash of each node is sorted oldest first.
type inventory struct {
	Volumes     []Stored                   `json:"volumes"`
	Unreachable []apitypes.UnreachableNode `json:"unreachable"`
}

func fetchInventory(c *cobra.Command, nodes *client.Client) (inventory, error) {
	var all apitypes.NodeResponses[apitypes.NodeVolumes]
	err := nodes.GetJSON(c.Context(), cli.NodePath(apitypes.VolumesPath, "*", nil), &all)
	out := inventory{Volumes: []Stored{}, Unreachable: all.Unreachable}
	for _, n := range all.Nodes {
		for _, v := range n.Volumes {
			out.Volumes = append(out.Volumes, Stored{
				Volume: v, Node: n.Node, host: n.Host,
			})
		}
		for _, e := range n.Trash {
			out.Volumes = append(out.Volumes, Stored{TrashEntry: e, Node: n.Node, host: n.Host})
		}
		for _, problem := range n.Problems {
			out.Unreachable = append(out.Unreachable, apitypes.UnreachableNode{Node: n.Node, Reason: problem})
		}
	}
	out.omitPlaceholders()
	return out, err
}

// omitPlaceholders removes the empty directories that readers have created for a volume that is on another node.
func (all *inventory) omitPlaceholders() {
	withCopy := map[string]bool{}
	for _, v := range all.Volumes {
		if v.Kind == apitypes.GroupVolume && !v.Placeholder && !v.trashed() {
			withCopy[v.ownerID()] = true
		}
	}
	all.Volumes = slices.DeleteFunc(all.Volumes, func(v Stored) bool { return v.Placeholder && withCopy[v.ownerID()] })
}

func (all inventory) where(keep func(Stored) bool) (found []Stored) {
	for _, v := range all.Volumes {
		if keep(v) {
			found = append(found, v)
		}
	}
	return found
}

func (all inventory) warnUnreachable(c *cobra.Command) {
	for _, a := range all.Unreachable {
		output.Notef(c, "muster: volumes of %s may be missing: %s", a.Node, a.Reason)
	}
}

// fetchSets returns the service scheduler's view of the volumes, by instance ID.
func fetchSets(c *cobra.Command, nodes *client.Client) (map[string]marathon.VolumeSet, error) {
	var response struct{ Volumes []marathon.VolumeSet }
	err := nodes.GetJSON(c.Context(), "/v2/volumes?groupVolumes=true", &response)
	sets := map[string]marathon.VolumeSet{}
	for _, set := range response.Volumes {
		sets[set.InstanceID] = set
	}
	return sets, err
}

func volumesOf(set marathon.VolumeSet) (all []Stored) {
	for _, v := range set.Volumes {
		entry := apitypes.TrashEntry{Index: set.Index, Volume: apitypes.Volume{
			Kind: apitypes.ServiceVolume, ID: v.ID, Owner: set.ServiceID, Role: set.Role, Instance: set.InstanceID,
		}}
		all = append(all, Stored{TrashEntry: entry, Node: set.Host, State: set.State})
	}
	return all
}
