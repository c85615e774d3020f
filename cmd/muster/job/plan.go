package job

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"slices"

	"github.com/spf13/cobra"

	"muster/cmd/muster/deffile"
	"muster/cmd/muster/output"
	"muster/cmd/muster/preview"
	"muster/node/client"
	"muster/node/frameworks/placement"
	"muster/node/frameworks/services/marathon"
)

// showPlan prints what applying the definitions would change, and warns about the jobs that no node can run.
func showPlan(c *cobra.Command, nodes *client.Client, defs []deffile.Definition) error {
	changes := []marathon.DefinitionChange{}
	created := map[string]bool{}
	for n, def := range defs {
		change, err := planJob(c, nodes, def, created)
		if err != nil {
			output.Notef(c, "%s: job %s would not be applied", def.Position(), change.ID)
			if isRejection(err) {
				noteRejections(c, nodes, defs[n+1:])
			}
			return err
		}
		if change.Obstacle != nil {
			output.Notef(c, "warning: a run of %s could not start: %v", change.ID, change.Obstacle)
		}
		if change.After != nil {
			created[change.ID] = change.Before == nil
			changes = append(changes, change)
		}
	}

	return output.Show(c, changes, func(out *output.Printer) {
		preview.PrintChanges(out, changes)
		if len(changes) == 0 {
			out.Line("no job would change")
		}
	})
}

// planJob returns a change without After if the job already matches its definition. created has the IDs of the jobs that
// earlier definitions would create.
func planJob(
	c *cobra.Command, nodes *client.Client, def deffile.Definition, created map[string]bool,
) (marathon.DefinitionChange, error) {
	change := marathon.DefinitionChange{ID: def.Fields["id"].(string)} // checked by readDefinitions
	if err := deffile.Check(c.Context(), nodes, def.Fields); err != nil {
		return change, err
	}

	// The leader would reject a dependency on a job that does not exist yet.
	fields := maps.Clone(def.Fields)
	dependencies, _ := fields["dependencies"].([]any)
	existing := slices.DeleteFunc(slices.Clone(dependencies), func(dependency any) bool {
		object, _ := dependency.(map[string]any)
		id, _ := object["id"].(string)
		return created[id]
	})
	postponed := len(existing) < len(dependencies)
	if postponed {
		fields["dependencies"] = existing
	}

	var plan struct {
		Changes  []struct{ BeforeText, AfterText string }
		Obstacle *placement.Obstacle
	}
	if err := nodes.SendJSON(c.Context(), http.MethodPost, planPath+"?format=json", fields, &plan); err != nil {
		return change, err
	}
	change.Obstacle = plan.Obstacle

	var before, after map[string]any
	if len(plan.Changes) > 0 {
		texts := plan.Changes[0]
		err := errors.Join(json.Unmarshal([]byte(cmp.Or(texts.BeforeText, "null")), &before),
			json.Unmarshal([]byte(texts.AfterText), &after))
		if err != nil {
			return change, fmt.Errorf("decode the plan: %w", err)
		}
	} else if postponed { // only the dependencies change
		before, after = map[string]any{"dependencies": existing}, map[string]any{}
	}
	if before != nil {
		change.Before = before
	}
	if after != nil {
		change.After = after
		if postponed {
			after["dependencies"] = dependencies
		}
	}
	return change, nil
}

const planPath = "/v0/scheduled-jobs/plan"
