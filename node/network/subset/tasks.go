package subset

import (
	"slices"

	"muster/node/netmap"
	"muster/node/network/replica"
)

type task struct {
	*netmap.Backend
	workload *workload
	job      *netmap.JobTask // nil for a service's task
	entry    *replica.Entry

	// Copies of the backend's properties, so that a selection reads only this struct.
	usesHostPorts bool // the task accepts connections to its machine's address
	isNodeLocal   bool
	slot          uint32 // see slotOf

	// Set by listTask.
	host   *node // nil outside the cluster network
	site   *list // the site that lists the workload because of this task; serviceAtSite is then the last of lists
	digest uint64
	need   uint64 // see countLocalNeed; zero without a host
	lists  []*list
	pools  []*pool
}

func (t *task) compose() *netmap.Compose {
	if t.job != nil {
		return t.job.Compose
	}
	return t.workload.Compose
}

func (x *Index) applyTasks(d replica.Delta) {
	for id, b := range d.Backends {
		key := replica.BackendKey(id.Service, id.Task)
		x.deleteTask(key)
		if b != nil {
			w := x.editWorkload(workloadID{name: id.Service})
			x.putTask(&task{Backend: b, workload: w, entry: x.table.Entry(key)})
		}
	}
	for id, t := range d.JobTasks {
		key := replica.JobTaskKey(id)
		x.deleteTask(key)
		if t != nil {
			w := x.editWorkload(workloadID{name: t.Path, group: t.Group, isJob: true})
			x.putTask(&task{Backend: &t.Backend, workload: w, job: t, entry: x.table.Entry(key)})
		}
	}
}

func (x *Index) putTask(t *task) {
	t.usesHostPorts = !t.Own || slices.ContainsFunc(t.Ports, func(p netmap.Port) bool { return p.Host != 0 })
	t.isNodeLocal = t.Locality == netmap.NodeLocal
	t.slot = slotOf(t.Node)
	x.tasks[t.entry.Key] = t
	x.tasksByNode.Add(t.Node, t)
	x.staleTasks.Add(t)
	t.workload.countTask(t, 1)
}

func (x *Index) deleteTask(key string) {
	if t := x.tasks[key]; t != nil {
		x.unlistTask(t)
		delete(x.tasks, key)
		x.tasksByNode.Remove(t.Node, t)
		x.staleTasks.Remove(t)
		x.editWorkload(t.workload.workloadID).countTask(t, -1)
	}
}

func (x *Index) listTask(t *task) {
	w := t.workload
	t.host = x.nodes[t.Node]
	parts := [3]uint64{t.entry.Digest(), w.digest}
	if t.host != nil {
		parts[2] = t.host.entry.Digest()
	}
	t.digest = hash(parts)
	t.lists = make([]*list, 0, 3) // enough for most tasks
	listIn := func(k topicKey) {
		l := x.editMembers(k)
		l.addTask(t)
		t.lists = append(t.lists, l)
	}
	listIn(topicKey{kind: allTasks, of: w.name})
	if t.Own && t.compose().HasNetworks() {
		listIn(keyTopic(t.compose().ProjectKey()))
	}
	if w.large && (t.host == nil || !x.ranges.Contains(t.Address)) {
		listIn(topicKey{kind: outsideTasks, of: w.name})
	}
	if w.large && !w.isJob {
		x.joinPools(t)
	}
	if t.host == nil {
		return
	}
	listIn(topicKey{kind: nodeTasks, of: string(t.Node)})
	site := t.host.Site
	t.need = t.digest
	// The node of a large domain may lack the service's entry, and then closes the task if its group is isolated.
	if domain := parentDomain(w.name); x.siteCells[site] == 0 && t.needsOnlyNames() && !x.isLargeDomain(domain) {
		t.need = hash(domain)
	}
	x.countLocalNeed(t, 1)

	if x.siteCells[site] == 0 && w.large && !w.isJob {
		listIn(topicKey{kind: serviceAtSite, of: w.name, site: site})
		t.site = x.editMembers(topicKey{kind: siteNodes, site: site})
		if t.site.workloads.Add(w) {
			x.firstAtSite = append(x.firstAtSite, t.Node)
			t.site.digest += hash(w.workloadID)
			t.site.urgent = t.site.urgent || w.isUrgent() // the site's nodes do not read serviceAtSite yet
		}
		return
	}
	if x.siteCells[site] == 0 {
		listIn(topicKey{kind: siteNodes, site: site})
		return
	}
	if w.large {
		listIn(topicKey{kind: siteTasks, of: w.name, site: site})
	}
	if len(w.AllowFrom) > 0 && t.usesHostPorts {
		listIn(topicKey{kind: hostPortTasks, of: w.name, site: site})
	}
}

func (x *Index) unlistTask(t *task) {
	for _, l := range t.lists {
		x.markEdited(l).removeTask(t)
	}
	if t.site != nil && t.lists[len(t.lists)-1].tasks.Len() == 0 {
		x.markEdited(t.site).workloads.Remove(t.workload)
		t.site.digest -= hash(t.workload.workloadID)
	}
	t.site = nil
	if t.need != 0 {
		x.countLocalNeed(t, -1)
		t.need = 0
	}
	for _, p := range t.pools {
		x.removeFromPool(p, t)
		x.stalePools.Add(p)
	}
	t.lists, t.pools = nil, nil
}

// needsOnlyNames reports whether addLocalTasks adds nothing for a task but itself and the names of its groups.
func (t *task) needsOnlyNames() bool {
	w := t.workload
	if !w.large || w.isUrgent() || t.isNodeLocal {
		return false
	}
	return w.Compose == nil && len(w.Published) == 0 && len(w.Routes) == 0
}

// localNeed identifies something that a node's selection has for one or more of its tasks.
type localNeed struct {
	node netmap.NodeID
	need uint64
}

// countLocalNeed maintains the topic for ChangedTopics.HasNode. The tasks of global services mostly have the same need,
// so only the first of them changes it.
func (x *Index) countLocalNeed(t *task, change int) {
	if x.localNeeds.Add(localNeed{t.Node, t.need}, change) {
		x.editMembers(topicKey{kind: localNeeds, of: string(t.Node)}).digest ^= t.need
	}
}

func (l *list) addTask(t *task) {
	l.tasks.Add(t)
	l.digest += t.digest
	l.urgent = l.urgent || t.workload.isUrgent()
}

func (l *list) removeTask(t *task) {
	l.tasks.Remove(t)
	l.digest -= t.digest
	l.urgent = l.urgent || t.entry.Urgent() || t.workload.isUrgent()
}
