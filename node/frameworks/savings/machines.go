package savings

import (
	"cmp"
	"math"
	"slices"

	"muster/node/frameworks/definition"
	"muster/node/frameworks/placement"
	"muster/offers/mesos"
	"muster/telemetry/workload"
)

// Machines counts the nodes whose current tasks would fit on the other nodes of their pool.
type Machines struct {
	Total          int `json:"total"`
	Spare          int `json:"spare"`          // with the current requests
	SpareIfResized int `json:"spareIfResized"` // with the recommended ones
}

// Node is an agent that accepts tasks.
type Node struct {
	Info      *mesos.AgentInfo
	Pool      string
	Capacity  workload.Resources
	Needed    bool // regardless of its tasks, as a voter or for its volumes
	Instances []Instance
}

// Instance is a task or a pod.
type Instance struct {
	Workload string
	Size     workload.Resources // without revocable resources
}

// bin is a Node while instances are packed.
type bin struct {
	free    workload.Resources
	needed  bool
	movable []workload.Resources
}

// spareNodes applies the recommendations of the given rows, and counts the nodes that can be emptied.
func (c Cluster) spareNodes(resized []Row) (spare int) {
	sizes := map[string]workload.Resources{}
	for _, r := range resized {
		if r.Recommended != nil && !r.Revocable {
			sizes[r.ID] = r.Recommended.Resources
		}
	}
	var keepers []func(*placement.Node) bool // a matching node is needed even while its instance is not running
	for _, def := range c.Definitions {
		if def.IsGlobal() && needsItsNode(def) {
			keepers = append(keepers, placement.Matcher(def))
		}
	}
	pools := map[string][]*bin{}
	for _, n := range c.Nodes {
		b, node := &bin{free: n.Capacity, needed: n.Needed}, placement.NodeOf(n.Info)
		for _, matches := range keepers {
			b.needed = b.needed || matches(node)
		}
		for _, i := range n.Instances {
			size := cmp.Or(sizes[i.Workload], c.occupied(i))
			b.free = minus(b.free, size)
			switch def := c.Definitions[i.Workload]; {
			case def == nil || needsItsNode(def):
				b.needed = true
			case !def.IsGlobal(): // a global instance goes with its node
				b.movable = append(b.movable, size)
			}
		}
		pools[n.Pool] = append(pools[n.Pool], b)
	}
	for _, bins := range pools {
		spare += countSpare(bins)
	}
	return spare
}

// needsItsNode reports whether CPUs and memory do not decide where a workload can run, or a pool exists for it.
func needsItsNode(def *definition.App) bool {
	return len(def.Constraints) > 0 || def.GPUs > 0 || def.RequirePorts ||
		def.IsGlobal() && len(def.Pools) > 0 && !slices.Contains(def.Pools, "all")
}

// occupied returns an instance's request, or its usage if that is more. Compose services request almost nothing.
func (c Cluster) occupied(i Instance) workload.Resources {
	if i.Size == (workload.Resources{}) {
		return i.Size
	}
	s := c.Histories[i.Workload]
	return workload.Resources{CPUs: max(i.Size.CPUs, s.MeanCPUs()), Mem: max(i.Size.Mem, s.PeakMem)}
}

// countSpare empties one bin after another, those with the fewest instances first, until one does not fit.
func countSpare(bins []*bin) (spare int) {
	const rounding = 1e-6
	slices.SortStableFunc(bins, func(a, b *bin) int { return cmp.Compare(b.keepOrder(), a.keepOrder()) })
	for last := len(bins) - 1; last > 0 && !bins[last].needed; last-- {
		slices.SortFunc(bins[last].movable, func(a, b workload.Resources) int { return cmp.Compare(b.Mem, a.Mem) })
		for _, size := range bins[last].movable {
			to := slices.IndexFunc(bins[:last], func(b *bin) bool {
				return b.free.CPUs+rounding >= size.CPUs && b.free.Mem+rounding >= size.Mem
			})
			if to < 0 {
				return spare
			}
			bins[to].free, bins[to].movable = minus(bins[to].free, size), append(bins[to].movable, size)
		}
		spare++
	}
	return spare
}

func (b *bin) keepOrder() int {
	if b.needed {
		return math.MaxInt
	}
	return len(b.movable)
}
