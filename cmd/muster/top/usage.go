package top

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"muster/cmd/muster/cli"
	"muster/cmd/muster/output"
	"muster/node/apitypes"
	"muster/node/client"
	"muster/offers/mesos/master"
)

// ClusterUsage is a snapshot of the cluster's resource usage. It omits the tasks of unresponsive nodes.
type ClusterUsage struct {
	Cluster     string                     `json:"cluster"`
	Nodes       []NodeUsage                `json:"nodes"`
	Tasks       []TaskUsage                `json:"tasks"`
	Unreachable []apitypes.UnreachableNode `json:"away"`
}

// NodeUsage is the usage, allocation and capacity of a node.
type NodeUsage struct {
	Node          string  `json:"node"`
	Tasks         int     `json:"tasks"`
	CPUs          float64 `json:"cpus"` // average over the last few seconds
	CPUsAllocated float64 `json:"cpus_allocated"`
	CPUsTotal     float64 `json:"cpus_total"`
	Mem           uint64  `json:"mem_bytes"`
	MemAllocated  uint64  `json:"mem_allocated_bytes"`
	MemTotal      uint64  `json:"mem_total_bytes"`

	Machine *apitypes.MachineUsage `json:"machine,omitempty"` // nil if the node has not reported it
}

// TaskUsage is the usage and allocation of a task or pod.
type TaskUsage struct {
	Task          string  `json:"task_id"`
	Framework     string  `json:"framework_id"`
	Node          string  `json:"node"`
	CPUs          float64 `json:"cpus"`
	CPUsAllocated float64 `json:"cpus_allocated"`
	Mem           uint64  `json:"mem_bytes"`
	MemAllocated  uint64  `json:"mem_allocated_bytes"`
}

// fetchUsage gets task usage from all nodes, and agent resources from the leader if there is one.
func fetchUsage(ctx context.Context, nodes *client.Client) (*ClusterUsage, error) {
	var members apitypes.NodesView
	if err := nodes.GetJSON(ctx, "/muster/v1/nodes", &members); err != nil {
		return nil, err
	}
	var usage apitypes.NodeResponses[apitypes.UsageView]
	path := cli.NodePath("/muster/v1/usage", "*", url.Values{"machine": {"true"}})
	if err := nodes.GetJSON(ctx, path, &usage); err != nil {
		return nil, err
	}
	agents, err := nodes.Get(ctx, master.Call_GET_AGENTS)
	if err != nil && !cli.HasStatus(err, http.StatusServiceUnavailable) {
		return nil, err
	}
	return aggregateUsage(members, usage, agents.GetGetAgents()), nil
}

func aggregateUsage(members apitypes.NodesView, usage apitypes.NodeResponses[apitypes.UsageView], agents *master.Response_GetAgents) *ClusterUsage {
	u := &ClusterUsage{Cluster: members.Cluster, Nodes: []NodeUsage{}, Tasks: []TaskUsage{},
		Unreachable: usage.Unreachable}
	of := map[string]*master.Response_GetAgents_Agent{}
	for _, a := range agents.GetAgents() {
		of[a.GetAgentInfo().GetId().GetValue()] = a
	}
	used := map[string]*NodeUsage{}
	for _, v := range usage.Nodes {
		n := &NodeUsage{Machine: v.Machine}
		used[v.Node] = n
		for _, t := range v.Tasks {
			if t.Pod != "" {
				continue // already included in the pod's usage
			}
			n.Tasks++
			n.CPUs += t.CPUs
			n.Mem += t.MemWorkingSet
			u.Tasks = append(u.Tasks, TaskUsage{
				Task: t.TaskID, Framework: t.FrameworkID, Node: v.Node,
				CPUs: t.CPUs, CPUsAllocated: t.CPUsAllocated, Mem: t.MemWorkingSet, MemAllocated: t.MemAllocated,
			})
		}
	}
	for _, m := range members.Nodes {
		n := NodeUsage{}
		if reported := used[m.Name]; reported != nil {
			n = *reported
		}
		n.Node = m.Name
		if a := of[m.AgentID]; a != nil {
			total, given := output.SumScalars(a.GetTotalResources()), output.SumScalars(a.GetAllocatedResources())
			n.CPUsTotal, n.MemTotal = total["cpus"], uint64(total["mem"])<<20
			n.CPUsAllocated, n.MemAllocated = given["cpus"], uint64(given["mem"])<<20
		}
		u.Nodes = append(u.Nodes, n)
	}
	return u
}

// order is the sort key for rows.
type order string

const (
	byCPU  order = "cpu"
	byMem  order = "mem"
	byName order = "name"
)

func parseOrder(s string) (order, error) {
	if o := order(s); o == byCPU || o == byMem || o == byName {
		return o, nil
	}
	return "", fmt.Errorf("invalid --sort %q: must be cpu, mem or name", s)
}

// sort sorts nodes and tasks by descending usage, or by name. Ties are broken by name to keep the order stable.
func (u *ClusterUsage) sort(by order) {
	compare := func(cpus [2]float64, mem [2]uint64, names [2]string) int {
		switch by {
		case byCPU:
			return cmp.Or(cmp.Compare(cpus[1], cpus[0]), cmp.Compare(mem[1], mem[0]), strings.Compare(names[0], names[1]))
		case byMem:
			return cmp.Or(cmp.Compare(mem[1], mem[0]), strings.Compare(names[0], names[1]))
		}
		return strings.Compare(names[0], names[1])
	}
	slices.SortFunc(u.Nodes, func(a, b NodeUsage) int {
		return compare([2]float64{a.CPUs, b.CPUs}, [2]uint64{a.Mem, b.Mem}, [2]string{a.Node, b.Node})
	})
	slices.SortFunc(u.Tasks, func(a, b TaskUsage) int {
		return compare([2]float64{a.CPUs, b.CPUs}, [2]uint64{a.Mem, b.Mem}, [2]string{a.Task + a.Framework, b.Task + b.Framework})
	})
}
