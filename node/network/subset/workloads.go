package subset

import (
	"maps"
	"slices"
	"strings"

	"muster/node/netmap"
	"muster/node/netmap/route"
	"muster/node/network/replica"
)

// workload is a service or a job. Selections must read its tasks from the topics, not from Backends.
type workload struct {
	*netmap.Service
	name     string          // the service's name, or the job's path
	entry    string          // empty for a job
	large    bool            // it runs on more than netmap.CellSize nodes
	coverage netmap.Coverage // of a map that can use its virtual IP
	digest   uint64
}

type task struct {
	*netmap.Backend
	workload *workload
	host     *node // nil outside the cluster network
	compose  *netmap.Compose
	entry    string
	digest   uint64
}

// usesHostPorts reports whether the task accepts connections to its machine's address.
func (t *task) usesHostPorts() bool {
	return !t.Own || slices.ContainsFunc(t.Ports, func(p netmap.Port) bool { return p.Host != 0 })
}

func (x *Index) addWorkloads(m *netmap.Map) {
	for _, name := range slices.Sorted(maps.Keys(m.Services)) {
		s := m.Services[name]
		w, tasks := &workload{Service: s, name: name, entry: replica.ServiceKey(name)}, make([]*task, len(s.Backends))
		for i := range s.Backends {
			tasks[i] = &task{Backend: &s.Backends[i], compose: s.Compose, entry: replica.BackendKey(name, s.Backends[i].Task)}
		}
		w.digest = x.digest(w.entry)
		x.addWorkload(m.Ranges, w, tasks)
		x.addNames(m.Ranges, w)
		if w.large {
			x.addPools(w, tasks)
		}
	}
	type job struct{ path, group string }
	jobs := map[job][]*task{}
	for id, t := range m.JobTasks {
		j := job{t.Path, t.Group}
		jobs[j] = append(jobs[j], &task{Backend: &t.Backend, compose: t.Compose, entry: replica.JobTaskKey(id)})
	}
	for j, tasks := range jobs {
		w := &workload{Service: &netmap.Service{ID: j.path}, name: j.path, digest: hash(j)}
		if j.group != "" {
			w.AllowFrom = []string{j.group}
		}
		x.addWorkload(m.Ranges, w, tasks)
	}
}

func (x *Index) addWorkload(ranges netmap.Ranges, w *workload, tasks []*task) {
	switch w.large = countNodes(tasks) > netmap.CellSize; {
	case !w.large:
		w.coverage = netmap.AllBackends
	case tasks[0].Locality != "":
		w.coverage = netmap.NearbyBackends
	default:
		w.coverage = netmap.SampleBackends
	}
	w.digest = hash([2]uint64{w.digest, hash(w.coverage)})
	for _, prefix := range pathPrefixes(w.ID) {
		x.edit(Topic{kind: belowPath, of: prefix}).addWorkload(w)
	}
	for _, prefix := range w.clientPaths() {
		x.edit(Topic{kind: admitting, of: prefix}).addWorkload(w)
	}
	for _, t := range tasks {
		t.workload, t.host = w, x.nodes[t.Node]
		x.addTask(ranges, t)
	}
}

func (x *Index) addTask(ranges netmap.Ranges, t *task) {
	w := t.workload
	parts := [3]uint64{x.digest(t.entry), w.digest}
	if t.host != nil {
		parts[2] = t.host.digest
	}
	t.digest = hash(parts)
	x.edit(Topic{kind: allTasks, of: w.name}).addTask(t)
	if t.Own && t.compose.HasNetworks() {
		x.edit(keyTopic(t.compose.ProjectKey())).addTask(t)
	}
	if w.large && (t.host == nil || !ranges.Contains(t.Address)) {
		x.edit(Topic{kind: outsideTasks, of: w.name}).addTask(t)
	}
	if t.host == nil {
		return
	}
	x.edit(Topic{kind: nodeTasks, of: string(t.Node)}).addTask(t)
	site := t.host.Site
	if x.siteCells(site) == 0 {
		x.edit(Topic{kind: siteNodes, site: site}).addTask(t)
		return
	}
	if w.large {
		x.edit(Topic{kind: siteTasks, of: w.name, site: site}).addTask(t)
	}
	if len(w.AllowFrom) > 0 && t.usesHostPorts() {
		x.edit(Topic{kind: hostPortTasks, of: w.name, site: site}).addTask(t)
	}
}

func (x *Index) addNames(ranges netmap.Ranges, w *workload) {
	keys := []netmap.Key{netmap.NameKey(w.name), ranges.AddressKey(w.VIP)}
	for _, alias := range w.AliasNames() {
		keys = append(keys, netmap.NameKey(alias))
	}
	for _, name := range w.MesosNames() {
		keys = append(keys, netmap.MesosKey(name))
	}
	if w.Compose != nil && w.Compose.Tenant { // adds no names to other projects
		keys = append(keys, w.Compose.ProjectKey())
	} else if w.Compose != nil {
		keys = append(keys, w.Compose.Keys()...)
	}
	for _, k := range keys {
		x.edit(keyTopic(k)).addWorkload(w)
	}
	if w.isLiteral() || slices.ContainsFunc(w.Published, func(p route.Published) bool { return !p.Local }) {
		x.edit(Topic{kind: everywhere}).addWorkload(w)
	}
	for _, name := range append(w.AliasNames(), w.name) {
		x.edit(Topic{kind: inDomain, of: parentDomain(name)}).addWorkload(w)
		x.addTLDs(name)
	}
	for domain := parentDomain(w.name); domain != ""; domain = parentDomain(domain) {
		if l := x.edit(Topic{kind: belowDomain, of: domain}); len(l.workloads) == 0 {
			l.addWorkload(w)
		}
	}
}

// addTLDs records the domains above a name that are named like a top-level domain.
func (x *Index) addTLDs(name string) {
	for domain := parentDomain(name); domain != ""; domain = parentDomain(domain) {
		if label, parent, _ := strings.Cut(domain, "."); netmap.IsCommonTLD(label) {
			l := x.edit(Topic{kind: usedTLDs, of: parent})
			if i, found := slices.BinarySearch(l.labels, label); !found {
				l.labels, l.digest = slices.Insert(l.labels, i, label), l.digest+hash(label)
			}
		}
	}
}

func (w *workload) isLiteral() bool { return w.name == w.VIP.String() }

// clientPaths returns the paths at or below which the allowed clients are, or nil if every client is allowed.
func (w *workload) clientPaths() (paths []string) {
	if len(w.AllowFrom) == 0 {
		return nil
	}
	for _, allowed := range w.AllowFrom {
		paths = append(paths, strings.TrimSuffix(allowed, "/"))
	}
	return append(paths, w.ID)
}

// pathPrefixes returns "", "/shop" and "/shop/db" for /shop/db.
func pathPrefixes(id string) (prefixes []string) {
	for i, c := range id + "/" {
		if c == '/' && id != "" {
			prefixes = append(prefixes, id[:i])
		}
	}
	return prefixes
}

func parentDomain(name string) string {
	_, parent, _ := strings.Cut(name, ".")
	return parent
}

func countNodes(tasks []*task) int {
	nodes := map[netmap.NodeID]bool{}
	for _, t := range tasks {
		nodes[t.Node] = true
	}
	return len(nodes)
}
