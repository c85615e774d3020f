package volume

import (
	"context"
	"fmt"
	"net/http"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"muster/cmd/muster/cli"
	"muster/cmd/muster/output"
	"muster/node/apitypes"
	"muster/node/client"
)

const trashCheckTimeout = 3 * time.Second

// PrintUndoNote reports whether deleted volumes can be brought back. A node has a trash if it can list its volumes.
func PrintUndoNote(c *cobra.Command, nodes *client.Client) {
	ctx, cancel := context.WithTimeout(c.Context(), trashCheckTimeout)
	defer cancel()
	var all apitypes.NodeResponses[struct{}]
	err := nodes.GetJSON(ctx, cli.NodePath(apitypes.VolumesPath, "*", nil), &all)
	output.Notef(c, "%s", undoNote(all.Unreachable, err))
}

func undoNote(absent []apitypes.UnreachableNode, err error) string {
	const (
		kept = "stay in the trash for a day, unless their disk is needed. See `muster volume undelete --help`."
		lost = "Nodes older than 0.4.0 delete volumes permanently."
	)
	switch {
	case hasStatus(err, http.StatusNotFound):
		return "Warning: this node has no trash. " + lost
	case err != nil:
		return fmt.Sprintf("Warning: failed to check that the nodes have a trash: %v. %s", err, lost)
	case len(absent) > 0:
		var names []string
		for _, a := range absent {
			names = append(names, a.Node)
		}
		return fmt.Sprintf("Warning: %s did not report a trash. %s On newer nodes, deleted volumes %s",
			strings.Join(names, ", "), lost, kept)
	}
	return "Deleted volumes " + kept
}
