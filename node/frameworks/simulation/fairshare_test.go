package simulation

import (
	"encoding/json"
	"flag"
	"fmt"
	"math"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"muster/offers"
	"muster/offers/mesos"
	"muster/offers/registry"
	"muster/offers/resource"
	"muster/offers/tenant"
)

var nodesPerGroup = flag.Int("nodes-per-group", 6, "size of the cluster in TestGroupsGetTheirFairShares")

const (
	sharedNodeCPUs = 16
	// startLatency covers the report of a need, an update of the holds, and the start of a container.
	startLatency = 3 * time.Second
)

// team is a group whose jobs never run out of items.
type team struct {
	name   string
	weight float64

	cpuSeconds   float64
	waitingSince time.Time // when it last started a task or had its fair share
	longestWait  time.Duration
}

// newSharedWorld returns a cluster of equal nodes that shares by group. It omits the checks that visit all tasks.
func newSharedWorld(seed uint64, nodes, cpus int) *world {
	w := newWorld(scenario{seed: seed, settings: []string{"no-nodes"}}, nil)
	w.jobs.observe = func(b *batch) { w.recordLaunches(b, "METRONOME_JOB_ID", func(*attempt) {}) }
	total := must(resource.Parse(fmt.Sprintf("cpus:%d;mem:65536;disk:65536;ports:[31000-31099]", cpus)))
	for i := range nodes {
		n := &node{w: w, index: i, name: fmt.Sprint("n", i), total: total, volumes: map[string]*volume{}}
		w.nodes = append(w.nodes, n)
		n.disconnected()
	}
	w.advance(time.Second)
	return w
}

func (w *world) setWeight(group string, weight float64) {
	value := must(json.Marshal(tenant.Settings{ID: group, Weight: &weight}))
	op := registry.UpdateEntriesOp(&registry.Entry{Store: new(tenant.Store), Key: &group, Value: value})
	w.input(offers.Committed{Op: op, Err: w.registry.Apply(op)})
}

// startSweep starts a run of a new job. more holds further fields of its definition.
func (w *world) startSweep(id string, count int, cpus float64, each time.Duration, more string) {
	const job = `{"id":%q,"run":{"cmd":"work","mem":32,"cpus":%v,"count":%d,"env":{"DOES":"succeed:<%v"}%s}}`
	w.defineJob(step{body: fmt.Sprintf(job, id, cpus, count, each, more)})
	w.startJob(step{args: []string{id}})
}

// runningByGroup returns the CPUs that the jobs of each top-level group use on the nodes, and their tasks.
func (w *world) runningByGroup() (cpus map[string]float64, tasks map[string][]*process) {
	cpus, tasks = map[string]float64{}, map[string][]*process{}
	for _, n := range w.nodes {
		for _, p := range n.processes {
			if group, _, _ := strings.Cut(p.owner, "."); p.state == mesos.TaskState_TASK_RUNNING || p.state == mesos.TaskState_TASK_STAGING {
				cpus[group] += float64(p.resources.Scalar("cpus")) / resource.Milli
				tasks[group] = append(tasks[group], p)
			}
		}
	}
	return cpus, tasks
}

// idleOnHeldNodes returns the free CPUs of the nodes that are held for a waiting task. Holds cost at most these.
func (w *world) idleOnHeldNodes() (cpus float64) {
	for _, c := range w.master.Shares() {
		for _, id := range c.Held {
			a := w.master.Agents[id]
			cpus += float64(a.Total.Scalar("cpus")-a.Allocated.Scalar("cpus")) / resource.Milli
		}
	}
	return cpus
}

func TestGroupsGetTheirFairShares(t *testing.T) {
	for i := range uint64(max(1, *histories/500)) {
		t.Run(fmt.Sprint("seed ", *firstSeed+i), func(t *testing.T) { checkFairShares(t, *firstSeed+i) })
	}
}

// checkFairShares runs two to ten groups with random weights, whose tasks take from one CPU to a whole node.
func checkFairShares(t *testing.T, seed uint64) {
	const longestTask, warmUp, measured = 2 * time.Minute, 4 * time.Minute, 20 * time.Minute
	random := rand.New(rand.NewPCG(seed, 2))
	teams := make([]*team, 2+random.IntN(9))
	w := newSharedWorld(seed, len(teams)**nodesPerGroup, sharedNodeCPUs)
	capacity, weights, longest := float64(len(w.nodes)*sharedNodeCPUs), 0.0, time.Duration(0)
	for i := range teams {
		g := &team{name: fmt.Sprint("g", i), weight: 1 + 3*random.Float64(), waitingSince: w.now}
		teams[i], weights = g, weights+g.weight
		w.setWeight("/"+g.name, g.weight)
		for job := range 1 + random.IntN(2) {
			each := longestTask/4 + time.Duration(random.Int64N(int64(longestTask*3/4))).Truncate(time.Millisecond)
			cpus := []float64{1, 2, 3, 4, 6, 8, 16}[random.IntN(7)]
			w.startSweep(fmt.Sprint(g.name, ".j", job), 10_000, cpus, each, "")
			longest = max(longest, each)
		}
	}
	seen, used, held := map[*process]bool{}, 0.0, 0.0
	for elapsed := time.Second; elapsed <= warmUp+measured; elapsed += time.Second {
		w.advance(time.Second)
		cpus, tasks := w.runningByGroup()
		for _, g := range teams {
			started := false
			for _, p := range tasks[g.name] {
				started, seen[p] = started || !seen[p], true
			}
			if started || cpus[g.name] >= capacity*g.weight/weights {
				g.waitingSince = w.now
			}
			if g.longestWait = max(g.longestWait, w.now.Sub(g.waitingSince)); elapsed > warmUp {
				g.cpuSeconds, used = g.cpuSeconds+cpus[g.name], used+cpus[g.name]
			}
		}
		if elapsed > warmUp {
			held += w.idleOnHeldNodes()
		}
		if elapsed%time.Minute == 0 {
			if err := w.master.Allocator.Verify(); err != nil {
				t.Fatal(err)
			}
		}
	}
	worstError, worstWait, cost := 0.0, time.Duration(0), held/(used+held)
	for _, g := range teams {
		fair := used * g.weight / weights
		worstError, worstWait = max(worstError, math.Abs(g.cpuSeconds/fair-1)), max(worstWait, g.longestWait)
	}
	t.Logf("%d groups: holds cost %.1f%%, largest deviation from a share %.1f%%, longest wait %v, longest task %v",
		len(teams), 100*cost, 100*worstError, worstWait, longest.Round(time.Second))
	if cost > 0.1 || worstError > 0.1 || worstWait > longest+startLatency {
		t.Error("want a cost and a deviation of at most 10%, and no wait longer than the longest task")
	}
}
