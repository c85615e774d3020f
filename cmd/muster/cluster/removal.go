package cluster

import (
	"context"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"muster/cmd/muster/cli"
	"muster/cmd/muster/output"
	"muster/node/apitypes"
	"muster/node/client"
)

const previewTimeout = 10 * time.Second

// previewRemoval returns what the removal of a member would cut off. A failure is only a warning, because a node must
// be able to leave a cluster that has problems.
func previewRemoval(c *cobra.Command, nodes *client.Client, member string) (effects apitypes.RemovalEffects) {
	ctx, cancel := context.WithTimeout(c.Context(), previewTimeout)
	defer cancel()
	err := nodes.GetJSON(ctx, membersPath+"/"+url.PathEscape(member)+"/removal", &effects)

	// An unknown member or a missing permission fails the change itself.
	if err != nil && !cli.HasStatus(err, http.StatusNotFound, http.StatusBadRequest, http.StatusUnauthorized,
		http.StatusForbidden) {
		output.Notef(c, "warning: failed to check whether other nodes or clients depend on this node: %v",
			cli.DescribeError(err, nodes))
	}
	return effects
}

// warnAboutRemoval warns about the nodes and clients that the removal of a member would cut off.
func warnAboutRemoval(c *cobra.Command, nodes *client.Client, member string) {
	effects := previewRemoval(c, nodes, member)
	warnAboutStranding(c, effects)
	if effects.LastRelay {
		output.Notef(c, "warning: %s is the last relay: without it, the voters and workers behind different NATs cannot "+
			"reach each other. First add a machine that all nodes can reach, with `muster token create`.", effects.Name)
	}
	if effects.LastAPI {
		warnAboutLastAPI(c, effects)
	}
}

// confirmDemotion asks before a demotion that would cut off clients. A demoted member keeps its address and still relays.
func confirmDemotion(c *cobra.Command, nodes *client.Client, member string) error {
	effects := previewRemoval(c, nodes, member)
	if !effects.LastAPI || !effects.ConfinedByDemotion {
		return nil
	}
	warnAboutLastAPI(c, effects)
	return cli.Confirm(c, "Demote it anyway?")
}

func warnAboutLastAPI(c *cobra.Command, effects apitypes.RemovalEffects) {
	output.Notef(c, "warning: without %s, clients and frameworks on other machines cannot reach the API. First %s.",
		effects.Name, effects.APIRemedy)
}

func warnAboutStranding(c *cobra.Command, effects apitypes.RemovalEffects) {
	if len(effects.Stranded) == 0 {
		return
	}
	output.Notef(c, "warning: removing %s strands these absent nodes, which know the address of no other running member "+
		"and no DNS name: %s. Start them while %[1]s is running, and wait until `muster status` shows them as up. "+
		"Otherwise each needs a local shell: stop its daemon, run `muster join TOKEN` with a token from "+
		"`muster token create`, and start it.",
		effects.Name, strings.Join(effects.Stranded, ", "))
}
