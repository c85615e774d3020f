package subset

import (
	"slices"
	"strings"

	"muster/node/netmap"
	"muster/node/network/replica"
	"muster/node/network/sets"
)

type workloadID struct {
	name  string // the service's name, or the job's path
	group string // the job's isolated group
	isJob bool
}

// workload is a service or a job.
type workload struct {
	workloadID
	*netmap.Service                // without backends; nil once the service is deleted
	entry           *replica.Entry // none for a job

	// The number of its tasks with each property.
	nodes        sets.Counts[netmap.NodeID]
	portSets     sets.Counts[uint64]
	withLocality int

	// Set by updateWorkload.
	large    bool            // it runs on more than netmap.CellSize nodes
	coverage netmap.Coverage // of a map that can use its virtual IP
	digest   uint64          // zero while it is not listed
	lists    []*list
	paths    []string // see pathPrefixes
	domains  []string // those of its groups, which are in the DNS search list of its tasks
}

// editWorkload returns a workload that the caller is about to change, and creates it if necessary.
func (x *Index) editWorkload(id workloadID) *workload {
	w := x.workloads[id]
	if w == nil {
		w = &workload{workloadID: id, nodes: sets.Counts[netmap.NodeID]{}, portSets: sets.Counts[uint64]{}}
		if id.isJob {
			w.Service = &netmap.Service{ID: id.name}
		}
		if id.group != "" {
			w.AllowFrom = []string{id.group}
		}
		x.workloads[id] = w
	}
	x.staleWorkloads.Add(w)
	return w
}

func (x *Index) applyServices(changed map[string]*netmap.Service) {
	for name, s := range changed {
		w := x.editWorkload(workloadID{name: name})
		x.countTLDs(w, -1)
		x.countNames(w, -1)
		w.Service, w.entry = s, x.table.Entry(replica.ServiceKey(name))
		x.countTLDs(w, 1)
		x.countNames(w, 1)
	}
}

func (w *workload) countTask(t *task, change int) {
	w.nodes.Add(t.Node, change)
	w.portSets.Add(t.portSet(), change)
	if t.Locality != "" {
		w.withLocality += change
	}
}

// updateWorkload lists a workload again if its entry or its layout has changed, and then marks its tasks as stale.
func (x *Index) updateWorkload(w *workload) {
	if w.Service == nil || w.isJob && len(w.nodes) == 0 {
		x.unlistWorkload(w)
		delete(x.workloads, w.workloadID)
		return
	}
	w.large = len(w.nodes) > netmap.CellSize
	switch {
	case !w.large:
		w.coverage = netmap.AllBackends
	case w.withLocality > 0:
		w.coverage = netmap.NearbyBackends
	default:
		w.coverage = netmap.SampleBackends
	}
	digest := hash([4]uint64{hash(w.workloadID), w.entry.Digest(), hash(w.coverage), hash(w.hasPoolsByPorts())})
	if digest != w.digest {
		x.unlistWorkload(w)
		w.digest = digest
		x.listWorkload(w)
		x.staleTasks.AddAll(x.get(topicKey{kind: allTasks, of: w.name}.topic()).tasks)
	}
}

func (x *Index) listWorkload(w *workload) {
	w.paths, w.domains = pathPrefixes(w.ID), nil
	for _, path := range w.paths {
		x.edit(topicKey{kind: belowPath, of: path}).addWorkload(w)
		if path != "" && path != w.ID {
			w.domains = append(w.domains, netmap.ServiceName(path))
		}
	}
	for _, path := range w.clientPaths() {
		x.edit(topicKey{kind: admitting, of: path}).addWorkload(w)
	}
	if !w.isJob {
		x.listNames(w)
	}
}

func (l *list) addWorkload(w *workload) {
	if l.workloads.Add(w) {
		l.digest += w.digest
		w.lists = append(w.lists, l)
	}
}

func (x *Index) unlistWorkload(w *workload) {
	for _, l := range w.lists {
		x.editList(l).workloads.Remove(w)
		l.digest -= w.digest
	}
	w.lists, w.digest = nil, 0
}

func (x *Index) listNames(w *workload) {
	keys := []netmap.Key{netmap.NameKey(w.name), x.ranges.AddressKey(w.VIP)}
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
	if w.isLiteral() {
		x.edit(topicKey{kind: everywhere}).addWorkload(w)
	}
	for _, p := range w.Published {
		switch {
		case p.Local: // see addLocalTasks
		case p.Selector != "":
			x.edit(topicKey{kind: bySelector, of: p.Selector}).addWorkload(w)
		default:
			x.edit(topicKey{kind: everywhere}).addWorkload(w)
		}
	}
	for _, name := range append(w.AliasNames(), w.name) {
		x.edit(topicKey{kind: inDomain, of: parentDomain(name)}).addWorkload(w)
	}
	for domain := parentDomain(w.name); domain != ""; domain = parentDomain(domain) {
		x.edit(topicKey{kind: belowDomain, of: domain}).addWorkload(w)
	}
}

// countNames counts a service's names for the domains that they are directly in.
func (x *Index) countNames(w *workload, change int) {
	if w.Service == nil {
		return
	}
	for _, name := range append(w.AliasNames(), w.name) {
		domain := parentDomain(name)
		wasLarge := x.isLargeDomain(domain)
		x.domainNames.Add(domain, change)
		if x.isLargeDomain(domain) != wasLarge {
			x.edit(topicKey{kind: largeDomain, of: domain}).digest ^= 1
		}
	}
}

func (x *Index) isLargeDomain(domain string) bool { return x.domainNames[domain] > maxDomainNames }

// countTLDs counts the domains above a service's names that are named like a top-level domain.
func (x *Index) countTLDs(w *workload, change int) {
	if w.Service == nil {
		return
	}
	for _, name := range append(w.AliasNames(), w.name) {
		for domain := parentDomain(name); domain != ""; domain = parentDomain(domain) {
			label, parent, _ := strings.Cut(domain, ".")
			if !netmap.IsCommonTLD(label) || !x.tlds.Add(domain, change) {
				continue
			}
			l := x.edit(topicKey{kind: usedTLDs, of: parent})
			l.labels = slices.Clone(l.labels) // a selection encodes its scope after it has unlocked the index
			if i, found := slices.BinarySearch(l.labels, label); found {
				l.labels, l.digest = slices.Delete(l.labels, i, i+1), l.digest-hash(label)
			} else {
				l.labels, l.digest = slices.Insert(l.labels, i, label), l.digest+hash(label)
			}
		}
	}
}

// isUrgent reports whether the workload's tasks matter to other nodes even if they are not ready.
func (w *workload) isUrgent() bool { return w.isJob || w.entry.Urgent() }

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
