package builtin

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"slices"
	"time"

	"muster/node/feature"
	"muster/node/frameworks/claims"
	"muster/node/frameworks/definition"
	"muster/node/frameworks/jobs"
	"muster/node/frameworks/placement"
	"muster/node/frameworks/services"
	"muster/offers/registry"
	"muster/offers/tenant"
)

// storedDefinition is a service or job.
type storedDefinition struct {
	kind, id, path string
	app            *definition.App
	claims         []claims.Claim
}

// PolicyViolations returns the stored services and jobs of tenants that the tenants' deployers could not deploy, and
// those that give another tenant's image more access than that tenant has. With assumeSecured, it judges them as if
// the cluster were secured. It works only on the leader.
func (b *Schedulers) PolicyViolations(ctx context.Context, assumeSecured bool) ([]tenant.Violation, error) {
	directory := b.Groups.Directory()
	if len(directory.Tenants) == 0 {
		return nil, nil
	}
	directory.Secured = directory.Secured || assumeSecured
	definitions, err := b.storedDefinitions(ctx, false)
	if err != nil {
		return nil, err
	}
	policy := b.policy()
	policy.Cluster = proposedGroups{Cluster: policy.Cluster, directory: directory, agents: b.storedAgents()}
	return findViolations(policy, definitions), nil
}

// proposedGroups is a cluster as it would be with other group settings.
type proposedGroups struct {
	placement.Cluster
	directory tenant.Directory
	agents    []*registry.Agent // read once for all definitions
}

func (c proposedGroups) Directory() tenant.Directory { return c.directory }
func (c proposedGroups) Agents() []*registry.Agent   { return c.agents }

func findViolations(policy placement.Policy, definitions []storedDefinition) (all []tenant.Violation) {
	directory, index, workloads := policy.Directory(), claims.Index{}, placement.Workloads{}
	for _, d := range definitions {
		index.Add(d.path, d.claims)
		workloads[d.path] = append(workloads[d.path], d.app)
	}
	for _, d := range definitions {
		for _, image := range policy.ForeignImages(d.path, d.app) {
			if len(image.Excess) > 0 {
				reason := fmt.Sprintf("the deployers of %s may have pushed %s, and may not use %s", image.Owner, image.Name, image.Excess[0])
				all = append(all, tenant.Violation{Kind: d.kind, ID: d.id, Group: image.Owner, Image: image.Name, Reason: reason})
				break
			}
		}

		group := directory.Owner(d.path)
		if group == "" {
			continue
		}
		conflict := index.Check(directory.Rules(group, d.path), d.claims)
		shared := policy.CheckVolumeChange(group, d.path, nil, d.app, workloads)
		if err := cmp.Or(policy.CheckConfined(group, d.path, d.app, d.app.Role), conflict, shared); err != nil {
			all = append(all, tenant.Violation{Kind: d.kind, ID: d.id, Group: group, Reason: err.Error()})
		}
	}
	slices.SortStableFunc(all, func(a, b tenant.Violation) int { return cmp.Compare(a.ID, b.ID) })
	return all
}

// requireBridge keeps new egress rules from stopping a service or job, which could not start again on another network.
func (b *Schedulers) requireBridge(ctx context.Context, group string) error {
	definitions, err := b.storedDefinitions(ctx, true)
	for _, d := range definitions {
		if tenant.Contains(group, d.path) && !placement.UsesOnlyBridge(d.app) {
			return feature.Errorf(http.StatusConflict, "egress: %s %s uses a network that the rules cannot cover: "+
				"change its network mode to container/bridge, or move it out of %s", d.kind, d.id, group)
		}
	}
	return err
}

// storedDefinitions lists the services and jobs. With running, it adds the earlier definitions that still have tasks,
// and the quarantined jobs, which a change of the settings can release.
func (b *Schedulers) storedDefinitions(ctx context.Context, running bool) (all []storedDefinition, _ error) {
	var apps []*definition.App
	if err := b.Services.Do(ctx, func(s *services.Scheduler, _ time.Time) error {
		apps = s.Definitions(running)
		return nil
	}); err != nil {
		return nil, fmt.Errorf("list the services: %w", err)
	}
	var templates map[string][]*definition.App
	if err := b.Jobs.Do(ctx, func(s *jobs.Scheduler, _ time.Time) error {
		templates = s.Templates(running)
		return nil
	}); err != nil {
		return nil, fmt.Errorf("list the jobs: %w", err)
	}
	for _, a := range apps {
		all = append(all, storedDefinition{"service", a.ID, a.ID, a, claims.OfService(a)})
	}
	for id, versions := range templates {
		for _, a := range versions {
			all = append(all, storedDefinition{"job", id, tenant.PathOfJob(id), a, claims.OfJob(id)})
		}
	}
	return all, nil
}

func (b *Schedulers) hasTenants() bool { return len(b.Groups.Directory().Tenants) > 0 }
