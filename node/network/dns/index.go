package dns

import (
	"cmp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"muster/node/netmap/dnsname"
	"muster/node/network/dns/record"
	"muster/offers/mesos"
)

// index is a snapshot of the DNS zone whose records are built lazily, because building all of them takes seconds in a
// large cluster.
//
// The index sorts tasks into buckets by name. A query builds records only for the buckets that match the queried name.
// The next index reuses the records of unchanged buckets.
type index struct {
	cluster    Cluster
	base       *builder           // records for machines and schedulers; task records are in buckets
	buckets    map[string]*bucket // keyed by bucketKey
	domains    map[string]bool    // domains that have task records directly below them
	frameworks map[string]string  // domains by framework ID
	whole      func() *Records    // builds all records on its first call
	cost       atomic.Int64       // nanoseconds spent on building the index and its records so far
}

// bucket holds the tasks whose names have the same key, ordered by framework.
type bucket struct {
	tasks   []*mesos.Task
	build   sync.Mutex
	records atomic.Pointer[Records] // built on first use
}

// placement holds the other inputs for building a task's records.
type placement struct {
	domain  string
	machine address
	down    bool
}

func (x *index) placementOf(t *mesos.Task) placement {
	agent := t.GetAgentId().GetValue()
	domain := x.frameworks[t.GetFrameworkId().GetValue()]
	return placement{domain, x.base.agents[agent].taskAddress(), x.base.down[agent]}
}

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
	began := time.Now()
	x := &index{cluster: c, base: newBuilder(c), buckets: map[string]*bucket{}, domains: map[string]bool{}}
	x.frameworks = map[string]string{}
	x.whole = sync.OnceValue(func() *Records {
		defer x.addCost(time.Now())
		return Build(c)
	})
	defer x.addCost(began)
	byName := map[string][]*bucket{}
	x.base.addCluster(func(info *mesos.FrameworkInfo, domain string, tasks []*mesos.Task) {
		x.frameworks[info.GetId().GetValue()] = domain
		if tasks = x.base.resolvable(tasks); len(tasks) > 0 {
			x.addDomain(domain)
		}
		for _, t := range tasks {
			name := cmp.Or(t.GetDiscovery().GetName(), t.GetName())
			buckets, known := byName[name]
			if !known {
				buckets = x.bucketsFor(name)
				byName[name] = buckets
			}
			for _, b := range buckets {
				b.tasks = append(b.tasks, t)
			}
		}
	})
	if previous != nil {
		x.reuseRecords(previous)
	}
	return x
}

// reuseRecords takes over the records of the buckets whose inputs are unchanged.
func (x *index) reuseRecords(previous *index) {
	hasMoved := func(t *mesos.Task) bool { return x.placementOf(t) != previous.placementOf(t) }
	for key, b := range x.buckets {
		old := previous.buckets[key]
		if old == nil || old.records.Load() == nil {
			continue
		}
		if slices.Equal(old.tasks, b.tasks) && !slices.ContainsFunc(b.tasks, hasMoved) {
			b.records.Store(old.records.Load())
		}
	}
}

func (x *index) addCost(since time.Time) { x.cost.Add(int64(time.Since(since))) }

func (x *index) addDomain(domain string) {
	for _, name := range []string{domain + "." + record.Zone, domain + ".slave." + record.Zone} {
		if record.IsValidName(name) {
			x.domains[name] = true
			x.base.addAncestors("task." + name)
		}
	}
}

// bucketsFor returns the buckets of the tasks with a given name, and creates them if necessary.
func (x *index) bucketsFor(name string) (out []*bucket) {
	for _, key := range bucketKeys(name) {
		if x.buckets[key] == nil {
			x.buckets[key] = &bucket{}
		}
		out = append(out, x.buckets[key])
	}
	return out
}

// entry returns the records of a canonical name.
func (x *index) entry(name string, c Client) record.Entry {
	parts := recordSets{x.base.Records}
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
	var tasks []*mesos.Task
	for i, t := range b.tasks {
		tasks = append(tasks, t)
		if i+1 == len(b.tasks) || b.tasks[i+1].GetFrameworkId().GetValue() != t.GetFrameworkId().GetValue() {
			part.addTasks(tasks, x.placementOf(t).domain, nil)
			tasks = nil
		}
	}
	b.records.Store(part.Records)
	return part.Records
}
