package volumeclient

import (
	"fmt"
	"slices"

	"github.com/spf13/cobra"

	"muster/node/apitypes"
	"muster/node/client"
)

// DeletionEffect describes for cli.Approve what happens to a deleted volume, which depends on --erase.
func DeletionEffect(c *cobra.Command, volume string) string {
	if erases(c) {
		return "permanently erase " + volume
	}
	return "move " + volume + " to the trash"
}

// DeletionEffects returns a DeletionEffect for each volume in scope. A node that does not list its volumes must not
// prevent their deletion, so that failure is part of the result.
func DeletionEffects(c *cobra.Command, nodes *client.Client, scope func(apitypes.Volume) bool) []string {
	all, err := fetchInventory(c, nodes)
	if err != nil {
		return []string{fmt.Sprintf("delete volumes that could not be listed (%v)", err)}
	}

	var effects []string
	for _, v := range all.where(func(v Stored) bool { return !v.trashed() && scope(v.Volume) }) {
		effects = append(effects, DeletionEffect(c, "the "+v.String()))
	}

	// Only the leader lists the copies of group volumes.
	sets, err := fetchSets(c, nodes)
	if err != nil {
		effects = append(effects, fmt.Sprintf("delete copies that could not be listed (%v)", err))
	}
	for _, set := range sortSets(sets) {
		if set.GroupVolume != "" && slices.ContainsFunc(volumesOf(set), func(v Stored) bool { return scope(v.Volume) }) {
			effects = append(effects, DeletionEffect(c, DescribeCopy(set)))
		}
	}

	for _, n := range all.Unreachable {
		effects = append(effects, fmt.Sprintf("delete any such volumes on %s, which did not list them", n.Node))
	}
	return effects
}
