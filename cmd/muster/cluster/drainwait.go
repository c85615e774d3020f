package cluster

import (
	"time"

	"github.com/spf13/cobra"

	"muster/cmd/muster/output"
	"muster/cmd/muster/resolve"
	"muster/node/client"
	"muster/node/problems"
)

const (
	// drainHintAfter is how long a drain may take before the command explains what it may be waiting for.
	drainHintAfter    = 15 * time.Second
	drainHintInterval = 5 * time.Second
)

// drainHints explains a slow drain whenever the explanation changes.
type drainHints struct {
	node    resolve.Target
	next    time.Time
	printed string
}

func (h *drainHints) print(c *cobra.Command, nodes *client.Client) {
	if time.Now().Before(h.next) {
		return
	}
	h.next = time.Now().Add(drainHintInterval)

	hint := "services wait for their replacements (see `muster service list`), and job runs may finish. " +
		"To stop them now: muster node drain " + h.node.ID + " --deadline 0s"
	var list problems.List
	if nodes.GetJSON(c.Context(), problems.Path, &list) == nil { // root on a worker may drain it, but not read these
		for _, p := range list.Problems {
			if p.Kind == problems.DrainStalled && p.Subject.Name == nodeLabel(h.node) {
				hint = p.Cause + "; " + p.Remedy
			}
		}
	}
	if hint != h.printed {
		h.printed = hint
		output.Notef(c, "still draining: %s", hint)
	}
}
