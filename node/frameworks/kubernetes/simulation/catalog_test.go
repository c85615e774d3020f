package simulation

import (
	"cmp"
	"encoding/binary"
	"slices"
	"strings"

	"muster/node/frameworks/kubernetes/object"
	"muster/node/frameworks/placement"
	"muster/node/frameworks/services"
	"muster/node/frameworks/storage"
	"muster/node/frameworks/storage/protection"
	"muster/offers/extension/claimvolume"
	"muster/offers/mesos"
	"muster/offers/mesos/scheduler"
	"muster/offers/registry"
)

// A catalog runs the real volume catalog, in a service scheduler without services. Its methods model the worker.
type catalog struct {
	*services.Scheduler
	w        *world
	exchange *placement.GroupVolumes
	woken    bool // the home of a claim has changed
}

type clusterState struct {
	placement.EmptyCluster
	w *world
}

func (c clusterState) Agents() []*registry.Agent { return c.w.registry.Agents() }

// newCatalog returns a catalog that loads with its first step, after the clusters have reported their claims.
func newCatalog(w *world) *catalog {
	c := &catalog{w: w, exchange: &placement.GroupVolumes{}}
	c.exchange.SetJobs(nil, true)
	c.exchange.WatchClaims(func() { c.woken = true })
	return c
}

func (c *catalog) load() *storage.Catalog {
	if c.Scheduler == nil {
		var seed [32]byte
		binary.BigEndian.PutUint64(seed[:], c.w.next())
		policy := placement.Policy{Cluster: clusterState{w: c.w}, GroupVolumes: c.exchange}
		c.Scheduler = must(services.New(seed, c.w.registry.Entries(services.Store), policy))
		c.Handle(c.w.now, &scheduler.Event{Type: scheduler.Event_SUBSCRIBED.Enum()})
	}
	return c.Storage()
}

func (c *catalog) step() {
	if c.w.lost() { // the schedulers lag independently
		return
	}
	cat := c.load()
	c.tick()
	due := cat.Arrangements(c.w.now)
	slices.SortFunc(due, func(a, b protection.Arrangement) int { return cmp.Compare(a.Copy.Instance, b.Copy.Instance) })
	for _, a := range due {
		if m := c.w.registered(a.Copy.Agent); m != nil && !c.w.lost() {
			cat.FinishArrangement(c.w.now, m.arrange(a))
			c.tick()
		}
	}
	for _, m := range cat.Moves() {
		if outcome, done := c.work(m); done {
			report := storage.MoveReport{ID: m.ID, Attempt: m.Attempt, Outcome: outcome}
			if cat.ReportMove(c.w.now, report) == nil { // otherwise a companion has ended the attempt
				c.tick()
			}
		}
	}
	if c.woken {
		c.woken = false
		c.w.framework.tick()
	}
}

func (c *catalog) tick() {
	c.Tick(c.w.now)
	if writes, _, _ := c.TakeOutput(); len(writes) > 0 {
		c.w.framework.write(writes...)
	}
}

// work does what the phase of a move needs, if the nodes allow that.
func (c *catalog) work(m storage.Move) (outcome storage.MoveOutcome, done bool) {
	if m.Phase != storage.Copying && m.Phase != storage.Finalizing {
		return 0, false
	}
	node := c.w.registered(m.Secondary.Agent)
	target := node.copyWithID(m.Secondary.Volumes[0].ID)
	if target == nil {
		return storage.NotCreated, node != nil
	}
	if m.Phase == storage.Copying {
		if m.Kind == storage.Restore && !m.Reverting {
			target.data = restoredData
		}
		return storage.Copied, true
	}

	live := must(c.Storage().CurrentVolumes(m.Service, &m.Index))
	node = c.w.registered(live.Agent)
	source := node.copyWithID(live.Volumes[0].ID)
	if source == nil || node.usesVolume(source.name) {
		return 0, false
	}
	source.generation = max(source.generation, live.Generation)
	if m.CopiesInstance() {
		target.data = source.data
	}
	return storage.Finalized, true
}

func (w *world) registered(agent string) *machine {
	for _, m := range w.machines {
		if m.registered && m.id.GetValue() == agent {
			return m
		}
	}
	return nil
}

func volumeID(name string) string { return storage.GroupVolumeID(claimvolume.Group, name) }

// targets returns the machines as the API passes them to the catalog.
func (w *world) targets() (all []placement.Machine) {
	for _, m := range w.machines {
		if m.registered {
			info := &mesos.AgentInfo{Id: m.id, Hostname: &m.name, Resources: m.total.Proto()}
			all = append(all, placement.MachineOf(info, m.total.Proto()...))
		}
	}
	return all
}

// request starts a move or a restore of a claim's volume.
func (w *world) request(name string, r storage.MoveRequest) (storage.Move, error) {
	r.Service = volumeID(name)
	if r.Kind == storage.Restore {
		r.Archive = "/backups/data.tar.zst"
	}
	cat := w.catalog.load()
	defer w.catalog.tick()
	m, err := cat.StartMove(w.now, r, w.targets())
	w.requested[name] = w.requested[name] || err == nil
	return m, err
}

func (k *kube) usesRequestedVolume(p *object.Pod) bool {
	return slices.ContainsFunc(p.Spec.Volumes, func(v object.PodVolume) bool { return k.w.requested["pvc-"+v.Claim.Name] })
}

// isLeftBehind reports whether a pod's volume has continued on another machine, because its own was not ready.
func (k *kube) isLeftBehind(p *object.Pod, m *machine) bool {
	if !k.usesRequestedVolume(p) || k.nodes.items[p.Spec.NodeName].Ready() {
		return false
	}
	live := must(k.w.catalog.load().CurrentVolumes(volumeID("pvc-"+p.Spec.Volumes[0].Claim.Name), nil))
	return live.Agent != m.id.GetValue()
}

// problems returns those of the cluster, and the volumes that the catalog reports as lost or unusable.
func (w *world) problems() string {
	all := w.framework.Workload().Problems
	for _, v := range w.catalog.load().LostVolumes() {
		all = append(all, v.Cause+": "+v.Remedy)
	}
	for _, p := range w.catalog.load().DegradedVolumes() {
		all = append(all, p.ID+" "+p.Reason)
	}
	return strings.Join(all, "\n")
}
