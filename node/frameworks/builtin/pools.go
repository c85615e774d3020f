package builtin

import (
	"cmp"
	"context"
	"maps"
	"net/http"
	"slices"
	"sync"
	"time"

	"muster/node/apitypes"
	"muster/node/feature"
	"muster/node/frameworks/placement"
	"muster/node/frameworks/services"
	"muster/offers/extension/pool"
	"muster/offers/mesos"
	"muster/offers/registry"
	"muster/offers/tenant"
	"muster/offers/view"
)

// listPools returns the demand and the nodes of each pool. It works only on the leader.
func (b *Schedulers) listPools(ctx context.Context) ([]apitypes.Pool, error) {
	demand, err := b.demand(ctx)
	if err != nil {
		return nil, err
	}
	global := map[string]bool{}
	err = b.Services.Do(ctx, func(s *services.Scheduler, _ time.Time) error {
		for _, a := range s.Definitions(false) {
			global[a.ID] = a.IsGlobal()
		}
		return nil
	})
	if err != nil {
		return nil, asUnavailable(err)
	}
	v, err := b.cfg.Views.Snapshot(ctx)
	if err != nil {
		return nil, feature.WithDefaultStatus(err, http.StatusServiceUnavailable)
	}
	idle := b.idleTimes.update(time.Now(), idleAgents(v, global))
	return summarizePools(b.nodesByPool(v, idle), b.policy().NewNodeDemand(demand)), nil
}

// idleTimes keeps the last result of idleAgents, because other tasks displace an agent's from the completed ones.
type idleTimes struct {
	mu      sync.Mutex
	since   map[string]time.Time
	updated time.Time
}

// update corrects the times in idle, and returns it. An agent that was not idle before was in use until then.
func (t *idleTimes) update(now time.Time, idle map[string]time.Time) map[string]time.Time {
	t.mu.Lock()
	defer t.mu.Unlock()
	for agent, since := range idle {
		if used := cmp.Or(t.since[agent], t.updated); used.After(since) {
			idle[agent] = used
		}
	}
	t.since, t.updated = idle, now
	return idle
}

// idleAgents returns when each idle agent was last used. global has the IDs of the global services.
func idleAgents(v *view.View, global map[string]bool) map[string]time.Time {
	idle := map[string]time.Time{}
	isVolume := func(r *mesos.Resource) bool { return r.GetDisk().GetPersistence() != nil }
	for _, a := range v.Agents() {
		if !slices.ContainsFunc(a.GetTotalResources(), isVolume) {
			registered := max(a.GetRegisteredTime().GetNanoseconds(), a.GetReregisteredTime().GetNanoseconds())
			idle[a.GetAgentInfo().GetId().GetValue()] = time.Unix(0, registered)
		}
	}
	for _, t := range slices.Concat(v.Tasks(), v.CompletedTasks()) {
		agent, statuses := t.GetAgentId().GetValue(), t.GetStatuses()
		switch since, listed := idle[agent]; {
		case !listed || global[placement.ServiceOf(t.GetTaskId().GetValue())]:
		case !t.GetState().Terminal():
			delete(idle, agent)
		case len(statuses) > 0:
			if ended := time.UnixMilli(int64(statuses[len(statuses)-1].GetTimestamp() * 1000)); ended.After(since) {
				idle[agent] = ended
			}
		}
	}
	return idle
}

// nodesByPool also has empty entries for the pools of join tokens.
func (b *Schedulers) nodesByPool(v *view.View, idle map[string]time.Time) map[string][]apitypes.PoolNode {
	nodes := map[string][]apitypes.PoolNode{}
	b.cfg.Terms.Read(func(s *registry.State) {
		for _, t := range s.Tokens() {
			nodes[cmp.Or(t.GetAssignment().GetPool(), pool.Default)] = nil
		}
	})
	for _, m := range b.cfg.Peers.Members() {
		n := apitypes.PoolNode{Name: m.Name, State: apitypes.NodeBusy, Temporary: m.Temporary}
		switch since, isIdle := idle[m.AgentID]; {
		case !registry.RunsTasks(m.Role):
			continue
		case !m.Alive || v.Agent(m.AgentID) == nil:
			n.State = apitypes.NodeDown
		case isIdle:
			n.State, n.IdleSeconds = apitypes.NodeIdle, max(0, time.Since(since).Round(time.Second).Seconds())
		}
		nodes[m.Pool] = append(nodes[m.Pool], n)
	}
	return nodes
}

func summarizePools(nodes map[string][]apitypes.PoolNode, demand []placement.Demand) (pools []apitypes.Pool) {
	names := append(slices.Collect(maps.Keys(nodes)), pool.Default)
	for _, d := range demand {
		names = append(names, d.App.Pools...)
	}
	slices.Sort(names)
	for _, name := range slices.DeleteFunc(slices.Compact(names), func(name string) bool { return name == pool.All }) {
		p, sum := apitypes.Pool{Name: name, Nodes: append([]apitypes.PoolNode{}, nodes[name]...)}, tenant.Amounts{}
		for _, d := range demand {
			if pool.Selector(d.App.Pools).Includes(name) {
				p.WaitingTasks, sum = p.WaitingTasks+d.Tasks, sum.Add(d.Resources())
			}
		}
		p.Waiting = sum.ByName()
		pools = append(pools, p)
	}
	return pools
}

func (b *Schedulers) poolGauges(emit func(string, float64)) {
	if !b.Services.Leading() {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	pools, err := b.listPools(ctx)
	if err != nil {
		b.cfg.Log.Debug("failed to compute the metrics of node pools", "err", err)
	}
	for _, p := range pools {
		emit("pools/"+p.Name+"/waiting_tasks", float64(p.WaitingTasks))
		for name, amount := range p.Waiting {
			emit("pools/"+p.Name+"/waiting/"+name, amount)
		}
		for _, state := range []string{apitypes.NodeBusy, apitypes.NodeIdle, apitypes.NodeDown} {
			emit("pools/"+p.Name+"/nodes/"+state, float64(p.Count(state)))
		}
	}
}

func (b *Schedulers) isTemporaryPool(name string) (found bool) {
	b.cfg.Terms.Read(func(s *registry.State) {
		for _, t := range s.Tokens() {
			a := t.GetAssignment()
			found = found || (pool.Selector{name}.Includes(a.GetPool()) && a.GetRemoveAfter() > 0)
		}
	})
	return found
}
