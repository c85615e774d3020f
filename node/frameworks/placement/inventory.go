package placement

import (
	"cmp"
	"maps"
	"slices"
	"strconv"
	"strings"

	"muster/offers/acl"
	"muster/offers/extension/generation"
	"muster/offers/extension/tasklabel"
	"muster/offers/mesos"
	"muster/offers/protocol"
	"muster/offers/registry"
	"muster/offers/resource"
)

// Inventory lists the instances of services and the tasks of jobs that a node had when it registered.
type Inventory struct {
	Peer      string
	Node      Node                // Agent is empty for a new agent
	Instances []*ReportedInstance // sorted by instance ID
	JobTasks  map[string][]string // task IDs by framework ID
}

// ReportedInstance is an instance's volumes on a node, its latest tasks there, or both.
type ReportedInstance struct {
	Reservation
	Lineage string // of the first volume; "" if the agent reports no histories

	Tasks       []string // one for an app, and one for each container of a pod
	Incarnation int
	Framework   string
	Running     bool // one of the tasks has not terminated
	Index       int  // -1 if no task names it

	Images tasklabel.ImagePins // of the latest task
	Layer  string              // ID of the latest task's persistent writable layer, or ""

	WrittenGroupVolumes []string // of the latest tasks; names in the service's group, such as compose/data
}

// Histories holds the histories that an agent has reported, by name.
type Histories map[string]*protocol.VolumeHistory

// HistoriesOf returns the histories in a registration.
func HistoriesOf(r *protocol.Register) Histories {
	all := make(Histories, len(r.GetVolumes()))
	for _, h := range r.GetVolumes() {
		all[h.GetName()] = h
	}
	return all
}

// WithHistories returns a Machine whose reservations have the highest generation of their volumes.
func (m Machine) WithHistories(all Histories) Machine {
	m.reservations = slices.Clone(m.reservations)
	for n := range m.reservations {
		r := &m.reservations[n]
		for _, v := range r.Volumes {
			r.Generation = max(r.Generation, all[r.Role+"/"+v.ID].GetGeneration())
		}
	}
	return m
}

// InventoryOf reads a registration. The result shares no memory with it.
func InventoryOf(peer string, r *protocol.Register) (Inventory, error) {
	if _, err := resource.FromProto(r.GetAgent().GetResources()); err != nil {
		return Inventory{}, err
	}
	histories, found := HistoriesOf(r), map[string]*ReportedInstance{}
	m := MachineOf(r.GetAgent(), r.GetAgent().GetResources()...).WithHistories(histories)
	for _, reserved := range m.reservations {
		if len(reserved.Volumes) > 0 {
			lineage := histories[reserved.Role+"/"+reserved.Volumes[0].ID].GetLineage()
			found[reserved.Instance] = &ReportedInstance{Reservation: reserved, Lineage: lineage, Index: -1}
		}
	}
	inventory := Inventory{Peer: peer, Node: *m.node, JobTasks: map[string][]string{}}
	builtIn := map[string]string{} // names by framework ID
	for _, f := range r.GetFrameworks() {
		if f.GetPrincipal() == acl.BuiltInPrincipal {
			builtIn[f.GetId().GetValue()] = f.GetName()
		}
	}
	for _, t := range r.GetTasks() {
		switch framework := t.GetFrameworkId().GetValue(); builtIn[framework] {
		case "metronome":
			inventory.JobTasks[framework] = append(inventory.JobTasks[framework], t.GetTaskId().GetValue())
		case "marathon":
			id := InstanceOfTask(t.GetTaskId().GetValue())
			found[id] = cmp.Or(found[id], &ReportedInstance{Reservation: Reservation{Instance: id}, Index: -1})
			found[id].addTask(t)
		}
	}
	for _, id := range slices.Sorted(maps.Keys(found)) {
		if ServiceOf(id) != "" {
			inventory.Instances = append(inventory.Instances, found[id])
		}
	}
	return inventory, nil
}

func (i *ReportedInstance) addTask(t *mesos.Task) {
	id := t.GetTaskId().GetValue()
	incarnation, _ := strconv.Atoi(id[strings.LastIndex(id, ".")+1:]) // 0 if the ID has another form
	if incarnation < i.Incarnation {
		return
	}
	if incarnation > i.Incarnation {
		i.Tasks, i.Ports, i.WrittenGroupVolumes, i.Running, i.Incarnation = nil, nil, nil, false, incarnation
	}
	i.Tasks, i.Framework = append(i.Tasks, id), t.GetFrameworkId().GetValue()
	i.Ports, i.Running = append(i.Ports, portsOfTask(t)...), i.Running || !t.GetState().Terminal()
	i.WrittenGroupVolumes = append(i.WrittenGroupVolumes, writtenGroupVolumes(t)...)
	i.Images = tasklabel.ImagePinsOf(t.GetLabels()).Resolved()
	i.Layer = tasklabel.Value(t.GetLabels(), tasklabel.WritableLayer)
	if expected, err := generation.OfTask(&mesos.TaskInfo{Labels: t.GetLabels()}); err == nil {
		i.Generation = max(i.Generation, expected) // the volumes get it when the task starts
	}
	for _, r := range t.GetResources() {
		i.Role = cmp.Or(i.Role, r.GetAllocationInfo().GetRole())
	}
	for _, l := range t.GetLabels().GetLabels() {
		if index, err := strconv.ParseUint(l.GetValue(), 10, 31); l.GetKey() == tasklabel.Instance && err == nil {
			i.Index = int(index)
		}
	}
}

func writtenGroupVolumes(t *mesos.Task) (names []string) {
	for _, v := range t.GetContainer().GetVolumes() {
		if d := v.GetSource().GetDockerVolume(); d.GetDriver() == mesos.GroupVolumeDriver && v.GetMode() != mesos.Volume_RO {
			_, inGroup, _ := strings.Cut(d.GetName(), "/")
			name, _ := generation.SplitGroupPath(inGroup)
			names = append(names, name)
		}
	}
	return names
}

// portsOfTask returns a task's host ports in the order of its definition, which its resources do not preserve.
func portsOfTask(t *mesos.Task) (ports []uint64) {
	held, _ := resource.FromProto(t.GetResources()) // invalid resources hold no ports
	add := func(port uint32) {
		if p := uint64(port); containsPort(held.Ranges("ports"), p) && !slices.Contains(ports, p) {
			ports = append(ports, p)
		}
	}
	for _, network := range t.GetContainer().GetNetworkInfos() {
		for _, m := range network.GetPortMappings() {
			add(m.GetHostPort())
		}
	}
	for _, m := range t.GetContainer().GetDocker().GetPortMappings() {
		add(m.GetHostPort())
	}
	for _, p := range t.GetDiscovery().GetPorts().GetPorts() {
		add(p.GetNumber())
	}
	return ports
}

// FindReadmittedWorkers computes Recovery.ReadmittedWorkers from the replicated state.
func FindReadmittedWorkers(s *registry.State) map[string]string {
	names := map[string]string{}
	for _, m := range s.Members() {
		if s.Secured() && m.GetRole() == registry.RoleWorker && m.GetTokenId() == "" { // readmission uses no token
			names[m.GetPeerId()] = m.GetName()
		}
	}
	for _, a := range s.Agents() {
		delete(names, a.GetPeerId())
	}
	return names
}
