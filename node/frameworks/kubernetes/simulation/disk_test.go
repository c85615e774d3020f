package simulation

import (
	"slices"

	"muster/node/frameworks/storage/protection"
	"muster/offers/extension/claimvolume"
	"muster/offers/extension/generation"
	"muster/offers/mesos"
)

// restoredData is the content of every backup.
const restoredData = -1

// A directory is a copy of a claim's volume, as node/agent/volume keeps it.
type directory struct {
	name       string // of the volume
	id         string // "" until the catalog has adopted it
	generation uint64
	data       int // the serial number of the last write
}

// A disk holds a machine's directories.
type disk struct {
	installed map[string]*directory // by name, for each reservation; nil while that is vacant
	shelved   map[string]*directory // by ID
	mounts    map[string][]mount    // by pod UID
}

// A mount lasts as long as its pod and the node's container.
type mount struct {
	*directory
	executor *executor
}

func newDisk() disk {
	return disk{installed: map[string]*directory{}, shelved: map[string]*directory{}, mounts: map[string][]mount{}}
}

// copyWithID returns nil if the machine, which may be nil, has no such copy.
func (m *machine) copyWithID(id string) *directory {
	if m == nil {
		return nil
	}
	for _, d := range m.installed {
		if d != nil && d.id == id {
			return d
		}
	}
	return m.shelved[id]
}

func (m *machine) usesVolume(name string) bool {
	return slices.ContainsFunc(m.tasks, func(t *task) bool {
		return !t.state.Terminal() && (t.Volume == name || claimvolume.IsUsedBy(t.info, name))
	})
}

func (m *machine) mountsVolume(name string) bool {
	return slices.ContainsFunc(m.tasks, func(t *task) bool { return t.Volume == name && !t.state.Terminal() })
}

func (m *machine) arrange(a protection.Arrangement) protection.ArrangementReport {
	id, name := a.Copy.Volumes[0].ID, a.Copy.Volumes[0].Path
	r, d := protection.ArrangementReport{Arrangement: a}, m.copyWithID(id)
	current, reserved := m.installed[name]
	isInstall := a.Action == protection.Install
	switch {
	case a.Action == protection.Create && d == nil:
		d = &directory{name: name, id: id}
		m.shelved[id] = d
	case a.Action == protection.Adopt && current != nil:
		d = current
		d.id = id
		d.generation = generation.Resumed(d.generation)
	case d == nil:
		r.Error = "no such copy"
		r.Missing = current == nil || !isInstall
		r.Replaced = !r.Missing
		return r
	case a.Action == protection.Create || d.generation > a.Copy.Generation:
		break
	case isInstall && !reserved:
		r.Error = "no reservation"
		r.Unreserved = true
	case isInstall != (d == current) && m.usesVolume(name):
		r.Error = "in use"
		r.InUse = true
	case isInstall:
		m.shelve(current)
		delete(m.shelved, id)
		m.installed[name] = d
		d.generation = a.Copy.Generation
	default:
		m.shelve(d)
		if a.Action == protection.Discard {
			delete(m.shelved, id)
		}
	}
	r.Generation = d.generation
	return r
}

func (m *machine) shelve(d *directory) {
	if d != nil && m.installed[d.name] == d {
		m.installed[d.name] = nil
		m.shelved[d.id] = d
	}
}

// mayDestroy reports whether the agent accepts the DESTROY of a reservation.
func (m *machine) mayDestroy(r *mesos.Resource) bool {
	name := claimvolume.ReservedFor(r)
	d, expected := m.installed[name], must(generation.OfDestroyed(r))
	if claimvolume.IsRelease(r) {
		if d != nil {
			m.w.rejections++
		}
		return d == nil
	}
	if expected == generation.Unspecified {
		m.w.Fatalf("the DESTROY of %s names no generation", name)
	}
	if v := m.w.kube.volumes.items[name]; v != nil && v.Status.Phase == "Bound" && !m.w.cluster.Deleting {
		m.w.Fatalf("the bound volume %s is destroyed", name)
	}
	return d == nil || d.generation <= expected
}

// applyToDisk creates and deletes the directories of an operation that has succeeded.
func (m *machine) applyToDisk(op *mesos.Offer_Operation) {
	for _, r := range op.GetCreate().GetVolumes() {
		name := claimvolume.ReservedFor(r)
		m.installed[name] = nil
		if !claimvolume.BeginsVacant(r) {
			m.installed[name] = &directory{name: name}
			m.w.volumesCreated++
		}
	}
	for _, r := range op.GetDestroy().GetVolumes() {
		delete(m.installed, claimvolume.ReservedFor(r))
	}
}

// mayMount reports whether the agent accepts the task of a volume.
func (m *machine) mayMount(t *task) bool {
	d, expected := m.installed[t.Volume], must(generation.OfTask(t.info))
	if expected != generation.Resumed(expected) {
		m.w.Fatalf("the launch of %s expects the generation %d", t.Volume, expected)
	}
	if d == nil || d.generation > expected {
		m.w.rejections++
		return false
	}
	if expected != max(d.generation, generation.First) {
		m.w.Fatalf("the launch of %s expects the generation %d, but its copy has %d", t.Volume, expected, d.generation)
	}
	d.generation = expected
	return true
}

// runPods lets each pod mount its volumes and write to them. A pod must find all writes of its predecessors, unless a
// user has chosen other data.
func (m *machine) runPods() {
	for uid, mounts := range m.mounts {
		if (m.w.kube.pods.items[uid] == nil && m.podTask(uid) == nil) || mounts[0].executor != m.kubelet() {
			delete(m.mounts, uid)
		}
	}
	for _, p := range sorted(m.w.kube.pods.items) {
		if len(p.Spec.Volumes) == 0 || p.Spec.NodeName == "" || m.w.machine(p.Spec.NodeName) != m {
			continue
		}
		if m.mounts[p.UID] == nil && !p.Terminating() && !m.partitioned {
			m.mountVolumes(p.UID, p.Claims())
		}
		for _, d := range m.mounts[p.UID] {
			if !m.w.kube.killed[p.UID] {
				d.data = int(m.w.next())
				m.w.written[d.name] = d.data
			}
		}
	}
}

func (m *machine) mountVolumes(uid string, claims []string) {
	var mounts []mount
	for _, t := range m.tasks {
		pv := m.w.kube.volumes.items[t.Volume]
		if t.state == mesos.TaskState_TASK_RUNNING && t.executor.started && pv != nil &&
			slices.Contains(claims, pv.Spec.ClaimRef.String()) && m.installed[t.Volume] != nil {
			mounts = append(mounts, mount{m.installed[t.Volume], t.executor})
		}
	}
	if len(mounts) < len(claims) {
		return
	}
	for _, d := range mounts {
		if d.data != m.w.written[d.name] && d.data != restoredData && !m.w.reverted[d.name] {
			m.w.Fatalf("pod %s finds write %d in %s on %s, want %d", uid, d.data, d.name, m.name, m.w.written[d.name])
		}
		m.w.found[d.name] = d.data
	}
	m.mounts[uid] = mounts
}
