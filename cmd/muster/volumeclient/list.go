package volumeclient

import (
	"cmp"
	"fmt"
	"net/http"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"muster/cmd/muster/cli"
	"muster/cmd/muster/output"
	"muster/node/client"
	"muster/node/frameworks/services/marathon"
	"muster/node/frameworks/storage"
	"muster/node/volumes/csi"
)

// ShowNamed lists the volumes with a name on a node. An empty argument matches all.
func ShowNamed(c *cobra.Command, nodes *client.Client, name, node string) error {
	all, err := fetchInventory(c, nodes)
	if err != nil {
		return err
	}
	var external csi.Listing
	sets, err := fetchSets(c, nodes)
	if err == nil {
		all.omitTrashedDuplicates(sets)
		err = nodes.GetJSON(c.Context(), csi.Path, &external)
	}
	if err != nil && !cli.HasStatus(err, http.StatusForbidden) { // users in a group have no CSI volumes
		output.Notef(c, "muster: CSI volumes and the states of services' volumes may be missing: %v", err)
	}
	all.addStates(sets)
	for _, v := range external.Volumes {
		all.Volumes = append(all.Volumes, csiItem(v))
	}
	if name != "" {
		all.Volumes = all.where(func(v Stored) bool { return v.hasName(name) && cmp.Or(node, v.Node) == v.Node })
		if len(all.Volumes) == 0 {
			return fmt.Errorf("there is no volume %q on %s: see `muster volume list`", name, cmp.Or(node, "any node"))
		}
	}
	slices.SortStableFunc(all.Volumes, func(a, b Stored) int {
		return cmp.Or(cmp.Compare(a.Owner, b.Owner), cmp.Compare(a.ID, b.ID), cmp.Compare(a.Node, b.Node))
	})
	defer all.warnUnreachable(c)
	return output.Show(c, all, all.print)
}

// omitTrashedDuplicates removes the second row of a deleted volume. Until its node has completed the deletion, it lists
// the volume both as missing and in the trash.
func (all *inventory) omitTrashedDuplicates(sets map[string]marathon.VolumeSet) {
	all.Volumes = slices.DeleteFunc(slices.Clone(all.Volumes), func(v Stored) bool {
		set, known := sets[v.Instance]
		needed := known && set.State != storage.Wiping && set.State != storage.Orphaned
		return v.Instance != "" && !needed && !v.trashed() && v.Problem != "" &&
			slices.ContainsFunc(all.Volumes, func(e Stored) bool {
				return e.trashed() && e.Directory == "" && e.Node == v.Node && e.ID == v.ID
			})
	})
}

// addStates sets the state of each volume, and adds the volumes that only the scheduler knows.
func (all *inventory) addStates(sets map[string]marathon.VolumeSet) {
	reported := map[string]bool{}
	for n := range all.Volumes {
		v := &all.Volumes[n]
		reported[v.Instance] = true
		switch set, known := sets[v.Instance]; {
		case v.trashed():
			v.State = "trashed"
		case v.Problem != "":
			v.State = "unavailable"
		case known:
			v.State, v.Index = set.State, set.Index
		case v.InUse:
			v.State = storage.InUse
		default:
			v.State = "unused"
		}
	}
	for instance, set := range sets {
		// A node lists a live group volume under its name, whether or not a task uses it.
		listedByName := set.GroupVolume != "" && (set.State == storage.InUse || set.State == storage.Waiting)
		if !reported[instance] && !listedByName {
			all.Volumes = append(all.Volumes, volumesOf(set)...)
		}
	}
}

func csiItem(from csi.VolumeStatus) (v Stored) {
	v.Kind, v.ID, v.Owner, v.Problem, v.State = "csi", from.DisplayName(), from.Plugin, from.Problem, "unused"
	var nodes []string
	for _, claim := range from.Claims {
		nodes, v.State, v.InUse = append(nodes, claim.Name), storage.InUse, true
	}
	if v.Node = output.JoinTruncated(nodes, ", "); from.Deleting {
		v.State = "deleting"
	}
	return v
}

func (all inventory) print(out *output.Printer) {
	var rows [][]string
	for _, v := range all.Volumes {
		generation := fmt.Sprint(v.Generation)
		if v.Lineage == "" {
			v.Lineage, generation = "-", "-"
		}
		if v.trashed() {
			v.State = fmt.Sprintf("trashed as %s, %s left", v.Entry, output.Duration(time.Duration(v.Remaining)*time.Second))
		}
		if v.Incomplete {
			v.State = "incomplete, " + v.State
		}
		if name := PlainName(v.Owner); name != v.Owner { // a copy of a group volume
			v.ID, v.Kind, v.Owner = v.name(), "copy", name
		}
		rows = append(rows, []string{v.name(), v.Kind, v.Owner, cmp.Or(v.Node, "-"), v.Lineage, generation, v.State})
	}
	out.Table([]string{"VOLUME", "KIND", "OWNER", "NODE", "LINEAGE", "GENERATION", "STATE"}, rows)
	for _, v := range all.where(func(v Stored) bool { return v.Problem != "" }) {
		out.Line("%s: %s", v.name(), v.Problem)
	}
}
