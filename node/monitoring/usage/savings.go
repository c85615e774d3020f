package usage

import (
	"cmp"
	"net/http"
	"time"

	"muster/node/feature"
	"muster/node/frameworks/savings"
	"muster/offers/extension/pool"
	"muster/offers/resource"
	"muster/offers/view"
	"muster/telemetry/workload"
)

func (f *Feature) serveSavings(r *http.Request) (any, error) {
	c := f.leading.Load()
	if c == nil {
		return nil, feature.ErrNotLeading
	}
	minHistory, err := savings.ParseMinHistory(r.URL.Query())
	if err != nil {
		return nil, feature.WithDefaultStatus(err, http.StatusBadRequest)
	}
	definitions, err := f.cfg.Definitions(r.Context())
	if err != nil {
		return nil, err
	}
	v, err := f.cfg.View(r.Context())
	if err != nil {
		return nil, err
	}
	c.refresh(r.Context(), func(*nodeUsage) bool { return true })
	grant, _ := f.cfg.ACLs.Grant(feature.Principal(r)) // other principals have no group
	cluster := savings.Cluster{
		Now: time.Now(), Definitions: definitions, Histories: c.summaries(), Nodes: f.listNodes(v),
	}
	return cluster.Report(grant, minHistory), nil
}

func (f *Feature) listNodes(v *view.View) (nodes []savings.Node) {
	needed, instances := map[string]bool{}, listInstances(v)
	for _, m := range f.cfg.Members() {
		needed[m.AgentID] = m.Role == "leader" || m.Role == "voter" || m.Ingress
	}
	for _, a := range v.Agents() {
		id, total := a.GetAgentInfo().GetId().GetValue(), resource.Of(a.GetTotalResources()...)
		n := savings.Node{
			Info: a.GetAgentInfo(),
			Pool: pool.Of(a.GetAgentInfo().GetAttributes()), Capacity: sizeOf(total), Instances: instances[id],
			Needed: needed[id] || !total.Reserved().Empty(),
		}
		if !a.GetActive() || a.GetDeactivated() { // it neither takes tasks nor counts as spare
			n.Capacity, n.Needed = workload.Resources{}, true
		}
		nodes = append(nodes, n)
	}
	return nodes
}

// listInstances returns the instances on each agent. The tasks of one executor are one instance.
func listInstances(v *view.View) map[string][]savings.Instance {
	byAgent := map[string][]savings.Instance{}
	for _, f := range v.Frameworks() {
		info, indexes := f.GetFrameworkInfo(), map[[2]string]int{}
		for _, t := range v.Tasks(info.GetId().GetValue()) {
			if t.GetState().Terminal() {
				continue
			}
			agent, id := t.GetAgentId().GetValue(), t.GetTaskId().GetValue()
			key := [2]string{agent, cmp.Or(t.GetExecutorId().GetValue(), id)}
			if _, known := indexes[key]; !known {
				indexes[key] = len(byAgent[agent])
				byAgent[agent] = append(byAgent[agent], savings.Instance{Workload: savings.WorkloadOf(info, id)})
			}
			sum, size := &byAgent[agent][indexes[key]].Size, sizeOf(resource.Of(t.GetResources()...))
			sum.CPUs, sum.Mem = sum.CPUs+size.CPUs, sum.Mem+size.Mem
		}
	}
	return byAgent
}

func sizeOf(s resource.Set) workload.Resources {
	s = s.NonRevocable()
	return workload.Resources{CPUs: float64(s.Scalar("cpus")) / resource.Milli, Mem: float64(s.Scalar("mem")) / resource.Milli}
}
