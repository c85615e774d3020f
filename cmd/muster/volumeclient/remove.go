package volumeclient

import (
	"cmp"
	"fmt"
	"net/http"
	"slices"
	"strconv"

	"github.com/spf13/cobra"

	"muster/cmd/muster/cli"
	"muster/cmd/muster/output"
	"muster/node/apitypes"
	"muster/node/client"
)

// Remove deletes the copy, volume or trash entry with a name, and prints the result. node may be empty.
func Remove(c *cobra.Command, nodes *client.Client, name, node string) error {
	switch v, found, err := FindCopy(c, nodes, name); {
	case err != nil:
		return err
	case found && node != "":
		return fmt.Errorf("%s names one copy: omit --node", name)
	case found:
		return cli.FormatAPIError(removeCopy(c, nodes, v, name))
	}
	all, err := fetchInventory(c, nodes)
	if err != nil {
		return err
	}
	all.warnUnreachable(c)
	name, err = all.expandName(c, nodes, name)
	if err != nil {
		return err
	}
	v, err := all.findOne(name, node, erases(c))
	if err != nil {
		return err
	}
	wasLive := !v.trashed()
	if err := remove(c, nodes, &v); err != nil {
		return err
	}
	if wasLive {
		defer printRemains(c, nodes, deletedVolumes{v})
	}
	return output.Show(c, v, func(out *output.Printer) {
		if v.trashed() {
			out.Line("%s is in the trash: `muster volume undelete %s` brings it back", v.String(), v.Entry)
		} else {
			out.Line("%s was erased", v.String())
		}
	})
}

// findOne returns the volume with a name. If it is to be erased, a namesake in the trash makes the name ambiguous.
func (all inventory) findOne(name, node string, erase bool) (Stored, error) {
	found := all.where(func(v Stored) bool { return v.hasName(name) && cmp.Or(node, v.Node) == v.Node })
	if live := slices.DeleteFunc(slices.Clone(found), Stored.trashed); len(live) > 0 && !erase {
		found = live
	}
	switch len(found) {
	case 0:
		return Stored{}, fmt.Errorf("there is no volume %q: see `muster volume list`", name)
	case 1:
		if v := found[0]; erase && node == "" && name != v.Entry && len(all.Unreachable) > 0 {
			return Stored{}, fmt.Errorf("%s did not list its volumes, and may have %q too: add --node %s to erase "+
				"the volume on %[3]s", all.Unreachable[0].Node, name, v.Node)
		}
		return found[0], nil
	}
	return Stored{}, fmt.Errorf("%q matches %d volumes: add --node, or name an entry in the trash by its ID; see "+
		"`muster volume list`", name, len(found))
}

// checkRemovable returns an error if another command must delete a volume.
func checkRemovable(c *cobra.Command, v Stored) error {
	switch {
	case v.trashed() && !erases(c):
		return fmt.Errorf("%s is already in the trash: add --erase to delete it permanently", v)
	case v.trashed(), v.Kind == apitypes.GroupVolume:
		return nil
	case v.Kind == apitypes.ServiceVolume:
		return fmt.Errorf("%s belongs to a service: to start its instance empty, run `muster service wipe %s %s`", v, v.Owner, v.shortID())
	case v.Kind == apitypes.ClaimVolume:
		return fmt.Errorf("%s belongs to Kubernetes: delete its claim", v)
	}
	return fmt.Errorf("%s belongs to a framework: run `muster volume destroy %s %s`", v, v.Node, v.ID)
}

// remove deletes a volume or entry, and updates it with the result.
func remove(c *cobra.Command, nodes *client.Client, v *Stored) error {
	if err := checkRemovable(c, *v); err != nil {
		return err
	}
	if cli.IsDryRun(c) && v.InUse { // otherwise the node checks this, and names the container
		return fmt.Errorf("%s is in use: stop its service or job first", v)
	}
	if err := cli.ApproveEffects(c, DeletionEffect(c, "the "+v.String())); err != nil {
		return err
	}

	if v.trashed() {
		err := erase(c, nodes, *v)
		v.Entry, v.Remaining = "", 0
		return err
	}
	q := v.DeleteQuery(v.Node, "")
	q.Set("erase", strconv.FormatBool(erases(c)))
	return nodes.SendJSON(c.Context(), http.MethodDelete, apitypes.VolumesPath+"?"+q.Encode(), nil, &v.TrashEntry)
}
