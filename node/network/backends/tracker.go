package backends

import (
	"cmp"
	"iter"
	"maps"
	"net/netip"
	"reflect"
	"slices"

	"muster/node/frameworks/services"
	"muster/node/netmap"
	"muster/node/netmap/exposed"
	"muster/node/network/replica"
	"muster/node/network/sets"
	"muster/offers/mesos"
	"muster/offers/tenant"
)

// Tracker keeps the services, backends and job tasks of the map up to date. Its other methods record changes of the
// inputs, and Update recomputes the sources that depend on them. It is not safe for concurrent use.
type Tracker struct {
	sourceTable
	outputTable

	frameworks  map[string]*mesos.FrameworkInfo
	hosts       map[string]Host                        // by agent ID
	definitions map[string]*services.NetworkDefinition // by service ID
	declared    map[string]*netmap.Service             // see Catalog.declaredServices
	endpoints   map[string]*[]exposed.Endpoint         // by the name of the Kubernetes Service
	tenants     tenant.Directory
	allowedJobs allowedPaths
	ranges      netmap.Ranges
	sharedNode  netmap.NodeID
}

// outputTable holds the outputs of all sources.
type outputTable struct {
	backends      map[string]sets.Multi[string, *source] // by the service's name and the backend's task ID
	jobs          sets.Multi[string, *source]
	labeled       sets.Counts[string]
	problems      sets.Counts[string]
	taskAddresses sets.Counts[netip.Addr]
	changes       Changes
}

// Changes lists the results that an update may have changed.
type Changes struct {
	Services bool             // any of them
	Declared sets.Set[string] // the names of single services; see SetDefinition
	Backends sets.Set[replica.BackendID]
	JobTasks sets.Set[string]
}

// NewTracker returns a Tracker without any inputs.
func NewTracker() *Tracker {
	return &Tracker{
		sourceTable: sourceTable{
			sources: map[owner]map[string]*source{}, podsByAddress: sets.Multi[netip.Addr, *source]{},
			byAgent: sets.Multi[string, *source]{}, byService: sets.Multi[string, *source]{},
		},
		outputTable: outputTable{
			backends: map[string]sets.Multi[string, *source]{}, jobs: sets.Multi[string, *source]{},
			labeled: sets.Counts[string]{}, problems: sets.Counts[string]{}, taskAddresses: sets.Counts[netip.Addr]{},
		},
		frameworks: map[string]*mesos.FrameworkInfo{}, hosts: map[string]Host{},
	}
}

// SetCatalog replaces the definitions of services and the settings of groups.
func (t *Tracker) SetCatalog(c Catalog) {
	definitions := make(map[string]*services.NetworkDefinition, len(c.Definitions))
	for i, d := range c.Definitions {
		definitions[d.ID] = &c.Definitions[i]
	}
	for id := range replica.CompareValues(t.definitions, definitions) {
		t.stale.AddAll(t.byService[id])
	}
	same := func(a, b tenant.Settings) bool {
		return reflect.DeepEqual(a.Isolated, b.Isolated) && a.Nested == b.Nested && a.LimitsEgress() == b.LimitsEgress()
	}
	declared := c.declaredServices()
	allowedJobs := allowedBy(declared)
	tenants := tenant.NewDirectory(c.Groups, c.Grants)
	if !maps.EqualFunc(t.tenants.Settings, c.Groups, same) || !slices.Equal(t.tenants.Teams, tenants.Teams) {
		t.markAllStale()
	} else if !maps.Equal(t.allowedJobs, allowedJobs) {
		for id, f := range t.frameworks {
			if runsJobs(f) {
				t.markOwnerStale(owner{taskSource, id})
			}
		}
	}
	t.definitions, t.tenants, t.declared, t.allowedJobs = definitions, tenants, declared, allowedJobs
	t.setPods(c.Kubernetes)
	t.changes.Services = true
}

// SetDefinition adds or replaces one definition, if that affects no other service and no port of a node. Otherwise it
// changes nothing and returns false, and the caller must use SetCatalog.
func (t *Tracker) SetDefinition(d services.NetworkDefinition) bool {
	old := cmp.Or(t.definitions[d.ID], &services.NetworkDefinition{})
	samePorts := reflect.DeepEqual(old.Published, d.Published) && reflect.DeepEqual(old.Routes, d.Routes) &&
		reflect.DeepEqual(old.Selectors, d.Selectors)
	if !samePorts || old.ComposeLabels != nil || d.ComposeLabels != nil {
		return false
	}
	s := declaredService(d, t.tenants, nil)
	if !t.isIndependent(s) {
		return false
	}

	s.Allowed = t.allowedJobs.covers(s.ID)
	t.definitions[d.ID] = &d
	t.declared[s.Name] = s
	t.stale.AddAll(t.byService[d.ID])
	t.changes.Declared.Add(s.Name)
	return true
}

// isIndependent reports whether a new version of a service displaces no other, and leaves allowedJobs as it is.
func (t *Tracker) isIndependent(s *netmap.Service) bool {
	if old := t.declared[s.Name]; old != nil {
		return old.ID == s.ID && !old.Kubernetes && slices.Equal(old.AllowFrom, s.AllowFrom)
	}
	return !slices.ContainsFunc(s.AllowFrom, func(entry string) bool { return !t.allowedJobs.has(entry) })
}

// SetNetwork sets the map's ranges and its netmap.Map.SharedNode, which determine where isolation is enforced.
func (t *Tracker) SetNetwork(ranges netmap.Ranges, shared netmap.NodeID) {
	same := shared == t.sharedNode && slices.Equal(ranges.Tasks, t.ranges.Tasks) && slices.Equal(ranges.VIPs, t.ranges.VIPs)
	if !same && len(t.tenants.Settings) > 0 {
		t.markAllStale()
	}
	t.ranges, t.sharedNode = ranges, shared
}

// SetHost sets the node of an agent. The tasks of an agent without a node are left out.
func (t *Tracker) SetHost(agent string, h Host) {
	if old, known := t.hosts[agent]; !known || !reflect.DeepEqual(old, h) {
		t.hosts[agent] = h
		t.stale.AddAll(t.byAgent[agent])
	}
}

// RemoveHost undoes SetHost.
func (t *Tracker) RemoveHost(agent string) {
	delete(t.hosts, agent)
	t.stale.AddAll(t.byAgent[agent])
}

// Stale reports whether Update has any work.
func (t *Tracker) Stale() bool {
	return t.stale.Len() > 0 || t.changes.Services || t.changes.Declared.Len() > 0
}

// Update recomputes the sources whose inputs have changed.
func (t *Tracker) Update() Changes {
	for t.stale.Len() > 0 { // a task's address can make a pod stale
		for _, s := range t.stale.Take() {
			if next := t.derive(s); !reflect.DeepEqual(&next, &s.output) {
				t.replaceOutput(s, next)
			}
		}
	}
	changes := t.changes
	t.changes = Changes{}
	return changes
}

func (t *Tracker) derive(s *source) (o output) {
	switch {
	case s.removed, s.isLeftBehind(t.definitions[s.service]):
	case s.task != nil:
		o = t.deriveTask(s)
	case s.pod != nil:
		o = t.derivePod(s)
	case s.kept != nil:
		o = t.deriveKept(s)
	}
	t.checkIsolation(&o)
	return o
}

func (t *Tracker) deriveTask(s *source) (o output) {
	framework := t.frameworks[s.owner.name]
	host, known := t.hosts[s.agent]
	if framework == nil || !known {
		return o
	}
	if s.task.Discovery != nil {
		o.addTask(s.task, framework, host, t.definitions[s.service])
	}
	o.job = t.jobTask(s.task, framework, host)
	t.checkEgress(&o, s.task, framework, host)
	return o
}

func (t *Tracker) replaceOutput(s *source, next output) {
	t.countOutput(s, next, 1) // first, so that no count passes through zero
	t.countOutput(s, s.output, -1)
	t.indexOutput(s, sets.Multi[string, *source].Remove)
	s.output = next
	t.indexOutput(s, sets.Multi[string, *source].Add)
}

func (t *Tracker) countOutput(s *source, o output, n int) {
	for _, name := range o.labeled {
		if t.labeled.Add(name, n) {
			t.changes.Services = true
		}
	}
	for _, text := range o.problems {
		t.problems.Add(text, n)
	}
	for _, b := range o.backends {
		if s.pod == nil && t.taskAddresses.Add(b.Address, n) {
			t.stale.AddAll(t.podsByAddress[b.Address])
		}
	}
}

// indexOutput adds a source to the entries of its output, or removes it.
func (t *Tracker) indexOutput(s *source, edit func(sets.Multi[string, *source], string, *source)) {
	for _, b := range s.output.backends {
		if t.backends[b.service] == nil {
			t.backends[b.service] = sets.Multi[string, *source]{}
		}
		edit(t.backends[b.service], b.Task, s)
		if len(t.backends[b.service]) == 0 {
			delete(t.backends, b.service)
		}
		t.changes.Backends.Add(replica.BackendID{Service: b.service, Task: b.Task})
	}
	if job := s.output.job; job != nil {
		edit(t.jobs, job.Task, s)
		t.changes.JobTasks.Add(job.Task)
	}
}

// Services returns copies of all services by name, without backends. It sets the VIP only for labels that specify an IP
// address. The caller allocates the other VIPs.
func (t *Tracker) Services() map[string]*netmap.Service {
	all := make(map[string]*netmap.Service, len(t.labeled)+len(t.declared))
	for name := range t.labeled {
		literal, _ := netip.ParseAddr(name) // invalid for a DNS name
		all[name] = &netmap.Service{Name: name, VIP: literal}
	}
	for name, s := range t.declared {
		all[name] = new(*s)
	}
	return all
}

// DeclaredService is like Services for one of Changes.Declared.
func (t *Tracker) DeclaredService(name string) *netmap.Service { return new(*t.declared[name]) }

// HasLabel reports whether a VIP label has the given name or address.
func (t *Tracker) HasLabel(name string) bool { return t.labeled[name] > 0 }

// TasksOf iterates over the task IDs for which a service may have a Backend.
func (t *Tracker) TasksOf(service string) iter.Seq[string] { return maps.Keys(t.backends[service]) }

// Backend returns a backend, or nil if it does not exist.
func (t *Tracker) Backend(id replica.BackendID) (merged *netmap.Backend) {
	onlyPods := t.endpoints[id.Service] != nil
	for _, s := range slices.SortedFunc(slices.Values(t.backends[id.Service][id.Task].Items()), compareSources) {
		for _, b := range s.output.backends {
			if b.service == id.Service && b.Task == id.Task && (s.pod != nil) == onlyPods {
				merged = merge(merged, b.Backend)
			}
		}
	}
	return merged
}

// JobTask returns a job task, or nil if it does not exist.
func (t *Tracker) JobTask(id string) *netmap.JobTask {
	if t.jobs[id].Len() == 0 {
		return nil
	}
	return slices.MinFunc(t.jobs[id].Items(), compareSources).output.job
}

// Problems iterates over messages about invalid labels, and about tasks that are unreachable or not isolated.
func (t *Tracker) Problems() iter.Seq[string] { return maps.Keys(t.problems) }
