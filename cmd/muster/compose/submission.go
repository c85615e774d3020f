package compose

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"muster/cmd/muster/compose/translate"
	"muster/cmd/muster/deffile"
	"muster/node/frameworks/projects"
	"muster/node/frameworks/projects/projectapi"
	"muster/node/secrets/catalog"
)

var unitKinds = map[translate.Kind]projects.Kind{
	translate.Service: projects.ServiceKind, translate.OneTime: projects.OneTime, translate.Triggered: projects.Triggered,
}

// submission returns the request for a release of the selected units, with the versions that stageItems has found.
func (u *update) submission() (sub projects.Submission, err error) {
	sub.Remove = sortedKeys(u.obsolete().summary())
	sub.KeepOthers = u.oneOff != ""
	for _, key := range sortedKeys(u.versions) {
		kind, name, _ := strings.Cut(key, ":")
		sub.Items = append(sub.Items, projects.Item{Kind: catalog.Kind(kind), Name: name, Version: u.versions[key]})
	}

	for _, unit := range u.units {
		out := projects.Unit{
			Kind: unitKinds[unit.Kind], OnFailure: unit.OnFailure, HealthyWithin: unit.HealthyWithin.Seconds(),
			Pull: u.pulls(unit), Restart: slices.Contains(u.dependents, unit.ID), Recreate: u.recreates(unit),
			Keep: u.keepsDeployed(unit),
		}
		if slices.Contains(u.relocated, unit.ID) {
			out.Irreversible = "one of its volumes has moved"
		}
		for _, need := range unit.Needs {
			out.Needs = append(out.Needs,
				projects.Need{Name: need.Unit.Name, Condition: projects.Condition(need.Condition), Optional: !need.Required})
		}
		if out.Definition, err = json.Marshal(unit.Definition); err != nil {
			return sub, err
		}
		sub.Units = append(sub.Units, out)
	}
	return sub, nil
}

// fetchPlan has the leader validate a release of the selected units, and returns what it would change.
func (u *update) fetchPlan() (plan projectapi.Plan, _ error) {
	var definitions []any
	for _, unit := range u.units {
		definitions = append(definitions, unit.Definition)
	}
	if err := deffile.Check(u.cmd.Context(), u.nodes, definitions...); err != nil {
		return plan, err
	}
	sub, err := u.submission()
	if err != nil {
		return plan, err
	}
	query := url.Values{"dryRun": {"true"}, "assume": u.assumed}
	return plan, u.submit(u.cmd.Context(), sub, "&"+query.Encode(), &plan)
}

// submit sends a submission. It fails if another command has changed the project since prepareUpdate has read it,
// except for `run`, several of which may start their dependencies concurrently.
func (u *update) submit(ctx context.Context, sub projects.Submission, parameters string, into any) error {
	revision := fmt.Sprint(u.revision)
	if u.oneOff != "" {
		revision = ""
	}
	path := projectPath(u.project.Name, "") + "?ifRevision=" + revision + parameters
	return explainMissingAPI(u.nodes.SendJSON(ctx, http.MethodPut, path, sub, into))
}

// stopUsers stops or removes services before their volumes change.
func (u *update) stopUsers(kind projects.OperationKind, d *deployed, cmd projects.Command) error {
	revision, err := executeCommand(u.cmd, u.nodes, u.project.Name, kind, d, cmd)
	if revision == u.revision+1 { // no other command has come between
		u.revision = revision
	}
	return err
}
