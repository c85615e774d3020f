package volumeclient

import (
	"github.com/spf13/cobra"

	"muster/node/apitypes"
	"muster/node/client"
)

// Stored is a service's volume as its node reports it. Entry is empty unless it is in the trash.
type Stored struct {
	apitypes.TrashEntry
	Node string
}

// OfService returns the persistent volumes of a service on the nodes that respond.
func OfService(c *cobra.Command, nodes *client.Client, service string) (found []Stored, _ error) {
	all, err := fetchInventory(c, nodes)
	for _, v := range all.where(func(v item) bool { return v.isInstanceVolume() && v.Owner == service }) {
		found = append(found, Stored{v.TrashEntry, v.Node})
	}
	return found, err
}

// Undelete brings a volume back from the trash, and waits until the leader knows it.
func (v Stored) Undelete(c *cobra.Command, nodes *client.Client) error {
	_, err := undeleteOne(c, nodes, item{TrashEntry: v.TrashEntry, Node: v.Node})
	return err
}

// Named returns the volumes that are not in the trash and have a name from `muster volume list`.
func Named(c *cobra.Command, nodes *client.Client, name string) (found []Stored, _ error) {
	all, err := fetchInventory(c, nodes)
	for _, v := range all.where(func(v item) bool { return !v.trashed() && (v.hasName(name) || v.hasName("/"+name)) }) {
		found = append(found, Stored{v.TrashEntry, v.Node})
	}
	return found, err
}
