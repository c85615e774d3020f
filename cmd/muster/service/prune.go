package service

import (
	"errors"
	"fmt"
	"net/http"
	"slices"

	"github.com/spf13/cobra"

	"muster/cmd/muster/cli"
	"muster/node/client"
	"muster/node/frameworks/definition"
	"muster/node/frameworks/services/marathon"
	"muster/offers/extension/composelabel"
)

// checkDeletions fails if a group among the definitions would delete a member that the user has not asked to prune. The
// API replaces a group's members, as Marathon does. At a terminal, the user has to confirm the deletions.
func checkDeletions(c *cobra.Command, nodes *client.Client, home definition.Home, definitions []any) error {
	hasGroup := slices.ContainsFunc(definitions, func(one any) bool {
		fields, _ := one.(map[string]any)
		return marathon.IsGroup(fields)
	})
	if !hasGroup {
		return nil
	}
	var p struct {
		Changes []struct {
			ID            string
			Before, After *struct{ Labels map[string]string }
		}
	}
	prune, err := c.Flags().GetBool("prune")
	if err != nil {
		return err
	}
	assumed, err := assumeParameters(c, home)
	if err != nil {
		return err
	}
	if err := nodes.SendJSON(c.Context(), http.MethodPut, planPath+assumed, definitions, &p); err != nil {
		return err
	}
	var errs []error
	var effects []string
	for _, change := range p.Changes {
		if change.Before == nil || change.After != nil {
			continue
		}
		effects = append(effects, "delete "+change.ID+" and its versions")
		if project := change.Before.Labels[composelabel.Project]; project != "" {
			errs = append(errs, fmt.Errorf("the group would delete %s, which belongs to the Compose project %s: "+
				"define the file's services with their full IDs instead of in a group", change.ID, project))
		} else if !prune {
			errs = append(errs, fmt.Errorf("%s is missing from its group: add it, or use --prune to delete it", change.ID))
		}
	}
	if len(errs) > 0 || cli.IsDryRun(c) { // the plan shows the deletions
		return errors.Join(errs...)
	}
	return cli.ApproveEffects(c, effects...)
}
