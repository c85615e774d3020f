package tasks

import (
	"context"
	"slices"

	"muster/cmd/muster/cli"
	"muster/node/client"
	"muster/node/frameworks/definition"
	"muster/node/frameworks/placement"
	"muster/offers/mesos/master"
	"muster/offers/tenant"
)

// lastingCause returns why free nodes would not let a task start, or "". It is only a hint, so it returns "" after an
// error. The command keeps waiting, because it knows neither the offline nodes nor the autoscaled pools.
func (r *run) lastingCause(ctx context.Context) string {
	agents, err := r.nodes.Get(ctx, master.Call_GET_AGENTS)
	if err != nil {
		return ""
	}

	var machines []placement.Machine
	for _, agent := range agents.GetGetAgents().GetAgents() {
		if info := agent.GetAgentInfo(); r.o.node == "" || info.GetId().GetValue() == r.o.target.ID {
			machines = append(machines, placement.MachineOf(info))
		}
	}
	if found := placement.NodeObstacle(placement.Waiting{App: r.requirements(), Tasks: 1}, machines); found != nil {
		return found.String()
	}
	cause, _ := r.quotaCause(ctx)
	return cause
}

func (r *run) requirements() *definition.App {
	return &definition.App{CPUs: r.o.cpus, Mem: r.o.mem, Disk: r.o.disk, Role: r.o.role, Pools: r.o.pools}
}

// quotaCause returns why the quota of the user's group does not allow a task, or "".
func (r *run) quotaCause(ctx context.Context) (cause string, permanent bool) {
	who, err := cli.Identity(ctx, r.nodes)
	if r.o.revocable || err != nil || who.Group == "" {
		return "", false
	}
	groups, err := enclosingGroups(ctx, r.nodes, who.Group)
	if err != nil {
		return "", false
	}

	cost := placement.QuotaCost(r.requirements())
	for _, g := range groups {
		if found := placement.QuotaObstacle(tenant.Quotas{g.Settings}, cost); found != nil {
			return found.String(), true
		}
		used := tenant.NewAmounts(g.Used["cpus"], g.Used["mem"], g.Used["disk"], g.Used["gpus"])
		if err := g.CheckQuota(used, cost); err != nil {
			return err.Error(), false
		}
	}
	return "", false
}

// enclosingGroups returns the groups whose settings apply to a user's group.
func enclosingGroups(ctx context.Context, nodes *client.Client, group string) ([]tenant.Status, error) {
	var groups []tenant.Status
	err := nodes.GetJSON(ctx, tenant.Path, &groups)
	return slices.DeleteFunc(groups, func(g tenant.Status) bool {
		return g.ID != group && !tenant.Contains(g.ID, group)
	}), err
}
