package tasks

import (
	"context"
	"errors"
	"net/url"
	"slices"

	"muster/node/client"
	"muster/node/frameworks/definition"
	"muster/node/frameworks/placement"
	"muster/offers/tenant"
)

// lastingCause returns the cluster's reason why free nodes would not let a task start, or "". It is only a hint, so it
// returns "" after an error. The command keeps waiting, because nodes may return or be added.
func (r *run) lastingCause(ctx context.Context) string {
	id := r.requestWaitingTask(ctx)
	if id == "" {
		return ""
	}
	e, _, err := fetchExplanation(ctx, r.nodes, url.Values{"framework": {id}})
	if err != nil {
		return ""
	}
	for _, role := range e.GetRoles() {
		for _, finding := range role.GetFindings() {
			if finding.Agents == nil { // it applies to all of them
				return finding.GetDetail()
			}
		}
	}
	return ""
}

// requestWaitingTask sends the size of a waiting task to the leader, which does not know it if it has made no offer. It
// returns the framework's ID, or "" if it has not sent the size.
func (r *run) requestWaitingTask(ctx context.Context) string {
	r.handling.Lock()
	defer r.handling.Unlock()
	r.overdue = true
	if r.session == nil || len(r.waiting) == 0 || r.requestResources(ctx, r.session) != nil {
		return ""
	}
	return r.id
}

// checkQuota returns an error if a task exceeds the whole quota of the user's group. It ignores a failure to read the
// quotas, because the leader enforces them.
func (r *run) checkQuota(ctx context.Context, group string) error {
	if r.o.revocable || group == "" {
		return nil
	}
	groups, _ := enclosingGroups(ctx, r.nodes, group)
	cost := placement.QuotaCost(&definition.App{CPUs: r.o.cpus, Mem: r.o.mem, Disk: r.o.disk})
	for _, g := range groups {
		if found := placement.QuotaObstacle(tenant.Quotas{g.Settings}, cost); found != nil {
			return errors.New(found.String())
		}
	}
	return nil
}

// enclosingGroups returns the groups whose settings apply to a user's group.
func enclosingGroups(ctx context.Context, nodes *client.Client, group string) ([]tenant.Status, error) {
	var groups []tenant.Status
	err := nodes.GetJSON(ctx, tenant.Path, &groups)
	return slices.DeleteFunc(groups, func(g tenant.Status) bool {
		return g.ID != group && !tenant.Contains(g.ID, group)
	}), err
}
