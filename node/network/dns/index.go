package dns

import (
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"muster/node/netmap/dnsname"
	"muster/node/network/dns/record"
	"muster/offers/extension/generation"
	"muster/offers/mesos"
)

// index is a snapshot of the DNS zone whose records are built lazily, because building all of them takes seconds in a
// large cluster.
//
// The index sorts tasks into buckets by name. A query builds records only for the buckets that match the queried name.
// The next index reads only the runs of tasks that have changed, and reuses the records of unchanged buckets.
type index struct {
	cluster    Cluster
	base       *builder                    // records for machines and schedulers; shared with other indexes
	parents    *builder                    // the parent domains of the task records
	runs       map[**mesos.Task]*sortedRun // keyed by the address of the run's first element
	buckets    map[string]*bucket          // keyed by bucketKey
	superseded map[*mesos.Task]bool        // see generation.DropSuperseded
	domains    map[string]bool             // domains that have task records directly below them
	frameworks map[string]string           // domains by framework ID
	whole      func() *Records             // builds all records on its first call
	cost       atomic.Int64                // nanoseconds spent on building the index and its records so far
}

// bucket holds the tasks whose names have the same key, whether or not they are resolvable.
type bucket struct {
	parts   [][]*mesos.Task // one for each run, ordered by framework
	build   sync.Mutex
	records atomic.Pointer[Records] // built on first use
}

// placement holds the other inputs for building a task's records.
type placement struct {
	domain     string
	machine    Machine
	down       bool
	superseded bool
}

func (x *index) placementOf(t *mesos.Task) placement {
	agent := t.GetAgentId().GetValue()
	domain := x.frameworks[t.GetFrameworkId().GetValue()]
	m := x.base.agents[agent]
	m = Machine{Node: m.Node, Agent: m.Agent, Address: m.Address, Confined: m.Confined}
	return placement{domain, m, x.base.down[agent], x.superseded[t]}
}

func (x *index) isResolvable(t *mesos.Task) bool { return x.base.isResolvable(t) && !x.superseded[t] }

// bucketKey returns the prefix that a task's name shares with all DNS labels derived from that name. For example, it
// returns "web" for web-shop, _web-shop and web-shop-jhy6r-s12.
func bucketKey(label string) string {
	key, _, _ := strings.Cut(strings.TrimPrefix(label, "_"), "-")
	return key[:min(len(key), record.MinUniquePrefix)]
}

// bucketKeys returns the keys of the buckets that hold tasks with the given name. A task's DNS name has two forms, one
// with hyphens and one with dots, and the keys come from the last label of each form. One of these two labels appears
// in every name that exists because of the task.
func bucketKeys(name string) []string {
	withDots := dnsname.SanitizeName(name)
	last := withDots[strings.LastIndexByte(withDots, '.')+1:]
	return slices.Compact([]string{bucketKey(dnsname.SanitizeLabel(name)), bucketKey(last)})
}

// newIndex returns the index of a cluster. previous may be nil.
func newIndex(c Cluster, previous *index) *index {
	if previous == nil {
		previous = &index{}
	}
	x := &index{
		cluster: c, base: previous.base, parents: newBuilder(Cluster{}),
		runs:       make(map[**mesos.Task]*sortedRun, len(previous.runs)),
		buckets:    make(map[string]*bucket, len(previous.buckets)),
		superseded: map[*mesos.Task]bool{}, domains: map[string]bool{}, frameworks: map[string]string{},
	}
	defer x.addCost(time.Now())
	x.whole = sync.OnceValue(func() *Records {
		defer x.addCost(time.Now())
		return Build(c)
	})

	if x.base == nil || !sameServers(previous.cluster, c) {
		x.base = newBuilder(c)
		x.base.addServers()
		x.base.cluster = Cluster{} // later indexes must not retain this view
	}
	for info, runs := range c.taskRuns {
		x.addFramework(info, runs, previous)
	}
	x.reuseRecords(previous)
	return x
}

// addFramework adds a framework's tasks to the buckets.
func (x *index) addFramework(info *mesos.FrameworkInfo, runs [][]*mesos.Task, previous *index) {
	var onVolumes []*mesos.Task
	for _, run := range runs {
		sorted := previous.runs[&run[0]]
		if sorted == nil {
			sorted = sortRun(run)
		}
		x.runs[&run[0]] = sorted
		onVolumes = append(onVolumes, sorted.onVolumes...)
		for _, p := range sorted.parts {
			if x.buckets[p.key] == nil {
				x.buckets[p.key] = &bucket{}
			}
			x.buckets[p.key].parts = append(x.buckets[p.key].parts, p.tasks)
		}
	}

	current := generation.DropSuperseded(slices.Clone(onVolumes))
	for _, t := range onVolumes {
		if len(current) > 0 && current[0] == t {
			current = current[1:]
		} else {
			x.superseded[t] = true
		}
	}

	domain := domainOf(info)
	x.frameworks[info.GetId().GetValue()] = domain
	if slices.ContainsFunc(runs, func(run []*mesos.Task) bool { return slices.ContainsFunc(run, x.isResolvable) }) {
		x.addDomain(domain)
	}
}

// reuseRecords takes over the records of the buckets whose inputs are unchanged.
func (x *index) reuseRecords(previous *index) {
	anyMoved := x.base != previous.base || !maps.Equal(x.superseded, previous.superseded)
	hasMoved := func(t *mesos.Task) bool { return x.placementOf(t) != previous.placementOf(t) }
	same := func(old, tasks []*mesos.Task) bool {
		return slices.Equal(old, tasks) && (!anyMoved || !slices.ContainsFunc(tasks, hasMoved))
	}
	for key, b := range x.buckets {
		old := previous.buckets[key]
		if old != nil && old.records.Load() != nil && slices.EqualFunc(old.parts, b.parts, same) {
			b.records.Store(old.records.Load())
		}
	}
}

func (x *index) addCost(since time.Time) { x.cost.Add(int64(time.Since(since))) }

func (x *index) addDomain(domain string) {
	for _, name := range []string{domain + "." + record.Zone, domain + ".slave." + record.Zone} {
		if record.IsValidName(name) {
			x.domains[name] = true
			x.parents.addAncestors("task." + name)
		}
	}
}

// entry returns the records of a canonical name.
func (x *index) entry(name string, c Client) record.Entry {
	parts := recordSets{x.base.Records, x.parents.Records}
	for label := range strings.SplitSeq(strings.TrimSuffix(name, "."), ".") {
		if b := x.buckets[bucketKey(label)]; b != nil {
			if r := x.recordsOf(b); !slices.Contains(parts, r) {
				parts = append(parts, r)
			}
		}
	}
	e := parts.entry(name, c)
	if first, parent, _ := strings.Cut(name, "."); strings.HasPrefix(first, "_") && x.domains[parent] {
		// The name is a protocol domain such as _tcp. Assume that it exists, because any bucket may have SRV records
		// below it.
		e.Exists = true
	}
	return e
}

// recordsOf returns the records of a bucket, and builds them if necessary.
func (x *index) recordsOf(b *bucket) *Records {
	b.build.Lock()
	defer b.build.Unlock()
	if r := b.records.Load(); r != nil {
		return r
	}
	defer x.addCost(time.Now())
	part := newBuilder(x.cluster)
	part.agents, part.down = x.base.agents, x.base.down
	resolvable := slices.DeleteFunc(slices.Concat(b.parts...), func(t *mesos.Task) bool { return !x.isResolvable(t) })
	var tasks []*mesos.Task
	for i, t := range resolvable {
		tasks = append(tasks, t)
		if i+1 == len(resolvable) || resolvable[i+1].GetFrameworkId().GetValue() != t.GetFrameworkId().GetValue() {
			part.addTasks(tasks, x.placementOf(t).domain, nil)
			tasks = nil
		}
	}
	b.records.Store(part.Records)
	return part.Records
}
