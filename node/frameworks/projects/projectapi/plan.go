package projectapi

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"slices"

	"muster/node/feature"
	"muster/node/frameworks/definition"
	"muster/node/frameworks/placement"
	"muster/node/frameworks/projects"
	"muster/node/frameworks/services/marathon"
	"muster/node/secrets/catalog"
	"muster/offers/extension/composelabel"
)

// Plan is the response to a dry run of a release or a rollback.
type Plan struct {
	projects.Plan
	Changes []marathon.DefinitionChange `json:"changes"` // of services and jobs, with their obstacles
}

// review is the result of the schedulers' dry runs for a proposal.
type review struct {
	changes   []marathon.DefinitionChange
	redefined map[string]bool // IDs of services
	warnings  []string        // Warning headers
}

// check has the schedulers validate and authorize a proposal, as if its items were current, and as if the items in
// external existed. Nothing changes.
func (f *Feature) check(
	ctx context.Context, caller projects.Caller, c projects.Cluster, pr *projects.Proposal, external []string,
) (*review, error) {
	out := &review{changes: []marathon.DefinitionChange{}, redefined: map[string]bool{}}
	assumed, err := f.checkItems(ctx, caller, c, pr.Items)
	if err != nil {
		return nil, err
	}
	assumed = append(assumed, external...)
	if err := f.checkServices(ctx, caller, pr, assumed, out); err != nil {
		return nil, err
	}
	for _, text := range pr.Jobs {
		if err := f.checkJob(ctx, caller, text, assumed, out); err != nil {
			return nil, err
		}
	}
	for _, id := range pr.Removed {
		out.changes = append(out.changes, marathon.DefinitionChange{ID: id, Before: map[string]any{"id": id}})
	}
	return out, f.authorize(caller, c, pr.Removed)
}

// checkItems returns the values of the parameter assume.
func (f *Feature) checkItems(
	ctx context.Context, caller projects.Caller, c projects.Cluster, items []projects.Item,
) (assumed []string, _ error) {
	for _, item := range items {
		stored, _ := c.Lookup(item.Kind, item.Name)
		if _, exists := stored.Version(item.Version); !exists { // a client that only plans has not stored it
			assumed = append(assumed, item.Key())
			continue
		}
		assumed = append(assumed, catalog.Reference{Kind: item.Kind, Name: item.Name, Version: item.Version}.String())

		use, err := f.callFor(projects.UseItem{Item: item})
		if err != nil {
			return nil, err
		}
		use.query = url.Values{"dryRun": {"true"}}
		if _, err := f.send(ctx, caller, use); err != nil {
			return nil, err
		}
	}
	return assumed, nil
}

func (f *Feature) checkServices(
	ctx context.Context, caller projects.Caller, pr *projects.Proposal, assumed []string, out *review,
) error {
	if len(pr.Services.Definitions) == 0 {
		return nil
	}
	put, err := f.putCall(pr.Services)
	if err != nil {
		return err
	}
	put.query.Set("dryRun", "true")
	put.query.Set("embed", "changes")
	put.query["assume"] = assumed

	var plan struct{ Changes []marathon.DefinitionChange }
	if err := f.dryRun(ctx, caller, put, &plan, out); err != nil {
		return err
	}
	for _, change := range plan.Changes {
		if !slices.Contains(pr.Removed, change.ID) {
			setItemVersions(change.After, pr.Items)
			out.changes = append(out.changes, change)
			out.redefined[change.ID] = true
		}
	}
	return nil
}

// setItemVersions corrects a planned definition. The scheduler assumes a new version of each item, but a rollback makes
// an earlier one current.
func setItemVersions(planned any, items []projects.Item) {
	fields, _ := planned.(map[string]any)
	for _, item := range items {
		references, _ := fields[string(item.Kind)+"s"].(map[string]any)
		for _, value := range references {
			reference, _ := value.(map[string]any)
			source, _ := reference["source"].(string)
			if source != "" && definition.Path(source, "/") == item.Name && reference["version"] == nil {
				reference["resolvedVersion"] = item.Version
			}
		}
	}
}

func (f *Feature) checkJob(
	ctx context.Context, caller projects.Caller, text json.RawMessage, assumed []string, out *review,
) error {
	var plan struct {
		Before, After map[string]any
		Obstacle      *placement.Obstacle
	}
	query := url.Values{"embed": {"definitions"}, "assume": assumed}
	c := call{method: http.MethodPost, path: "/v0/scheduled-jobs/plan", query: query, body: text}
	if err := f.dryRun(ctx, caller, c, &plan, out); err != nil {
		return err
	}

	for _, fields := range []map[string]any{plan.Before, plan.After} {
		labels, _ := fields["labels"].(map[string]any)
		delete(labels, composelabel.Digest)
	}
	change := marathon.DefinitionChange{ID: fmt.Sprint(plan.After["id"]), After: plan.After, Obstacle: plan.Obstacle}
	if plan.Before != nil {
		change.Before = plan.Before
	}
	out.changes = append(out.changes, change)
	return nil
}

func (f *Feature) dryRun(ctx context.Context, caller projects.Caller, c call, into any, out *review) error {
	response, err := f.send(ctx, caller, c)
	if err != nil {
		return err
	}
	out.warnings = append(out.warnings, response.header.Values("Warning")...)
	return json.Unmarshal(response.Bytes(), into)
}

// authorize checks that a caller may run tasks as the users of some services and jobs. The handlers check that again,
// but an operation must not replace another, or stop halfway, for a caller who may change nothing.
func (f *Feature) authorize(caller projects.Caller, c projects.Cluster, ids []string) error {
	for _, id := range ids {
		var users []string
		if sv := c.Services[id]; sv != nil {
			users = placement.Users(sv.App)
		}
		if j := c.Jobs[id]; j != nil {
			users = []string{j.Run.User}
		}
		for _, user := range users {
			if err := f.cfg.ACLs.AuthorizeChange(caller.Principal, "change "+id, user); err != nil {
				return feature.WithDefaultStatus(err, http.StatusForbidden)
			}
		}
	}
	return nil
}
