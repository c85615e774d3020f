package volumeclient

import (
	"slices"

	"github.com/spf13/cobra"

	"muster/cmd/muster/cli"
	"muster/node/client"
)

// expandName returns the full name of a volume, or of its owner, in the user's group. A name that selects a volume as
// it is takes precedence.
func (all inventory) expandName(c *cobra.Command, nodes *client.Client, name string) (string, error) {
	if slices.ContainsFunc(all.Volumes, func(v Stored) bool { return v.hasName(name) }) {
		return name, nil
	}

	home, err := cli.Home(c.Context(), nodes)
	full := home.Path(name)
	matches := func(v Stored) bool { return v.hasName(full) || BelongsToGroup(v.Volume, full) }
	if err != nil || !slices.ContainsFunc(all.Volumes, matches) {
		return name, err
	}
	return full, nil
}
