package volumeclient

import (
	"github.com/spf13/cobra"

	"muster/node/client"
)

// OfService returns the persistent volumes of a service on the nodes that respond.
func OfService(c *cobra.Command, nodes *client.Client, service string) ([]Stored, error) {
	all, err := fetchInventory(c, nodes)
	return all.where(func(v Stored) bool { return v.isInstanceVolume() && v.Owner == service }), err
}

// Undelete brings a volume back from the trash, and waits until the leader knows it.
func (v Stored) Undelete(c *cobra.Command, nodes *client.Client) error {
	_, err := undeleteOne(c, nodes, v)
	return err
}

// Named returns the volumes that are not in the trash and have a name from `muster volume list`.
func Named(c *cobra.Command, nodes *client.Client, name string) ([]Stored, error) {
	all, err := fetchInventory(c, nodes)
	return all.where(func(v Stored) bool { return !v.trashed() && (v.hasName(name) || v.hasName("/"+name)) }), err
}
