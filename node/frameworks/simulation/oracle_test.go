package simulation

import (
	"cmp"
	"slices"
	"strconv"

	"muster/node/frameworks/definition"
	"muster/node/frameworks/placement"
	"muster/node/frameworks/services"
	"muster/node/frameworks/storage"
	"muster/offers/registry"
)

// The oracle judges a history with the setting "data" by the writes that processes have acknowledged, and by what users
// have asked for. It does not use lineages or generations, which are what it tests.
type oracle struct {
	lines     map[slot]*line
	deletable map[string]bool   // instances whose volumes a user has deleted by name since the last recovery
	rewound   map[string]uint64 // when a user may last have returned each service to older data
	chosen    map[string]bool   // services for which a user has confirmed a conflict
	forced    map[string]bool   // moves for which a user has accepted a damaged copy
	restored  bool              // the state has been recovered
	instants
}

// A line follows the data of one slot from volume to volume.
type line struct {
	head    uint64   // the last acknowledged write
	writer  *process // the process that made it
	machine string   // the peer ID of the writer, or of the target of a later move
	waived  uint64   // when a user last allowed the slot to continue with other data
	hidden  bool     // the recovered leader does not wait for the machine, which has not registered yet
	forked  bool     // the data has two branches, and a later recovery may find either one
}

func newOracle() *oracle {
	return &oracle{
		lines: map[slot]*line{}, deletable: map[string]bool{}, rewound: map[string]uint64{},
		forced: map[string]bool{}, chosen: map[string]bool{},
		instants: instants{transactions: map[uint64]transaction{}, consents: map[string]*consent{}},
	}
}

func (p *process) slot() slot { return slot{p.owner, p.index(), "data"} }

func (p *process) volume() *volume { return p.node.volumes[volumeID(p.mounts[0])] }

func (p *process) writing() bool { return p.alive() && p.started && len(p.mounts) > 0 }

func (o *oracle) line(s slot) *line {
	o.lines[s] = cmp.Or(o.lines[s], &line{})
	return o.lines[s]
}

// checkStart checks that a starting process is the only one of its slot, and finds the slot's last write.
func (w *world) checkStart(p *process) {
	l, v := w.oracle.line(p.slot()), p.volume()
	for _, other := range w.processesOf(p.owner) {
		if other != p && other.writing() && (other.volume() == v ||
			other.slot() == p.slot() && min(p.serial, other.serial) > l.waived) {
			w.fail("runs-twice", "%s starts on %s while %s runs on %s", p.id, p.node.name, other.id, other.node.name)
		}
	}
	switch {
	case l.writer == nil || min(p.serial, l.writer.serial) < l.waived:
	case len(v.content) == 0:
		w.fail("starts-empty", "%v starts empty on %s", p.slot(), p.node.name)
	case !slices.Contains(v.content, l.head):
		w.fail("starts-stale", "%v starts on %s without write %d", p.slot(), p.node.name, l.head)
	}
	if l.writer == nil || p.serial > l.writer.serial {
		l.writer, l.machine = p, p.node.peer()
		if len(v.content) > 0 { // the slot continues with this data, even if a full disk prevents the next write
			l.head = v.content[len(v.content)-1]
		}
	}
	w.write(p)
}

// write makes a process acknowledge a write, unless its disk is full.
func (w *world) write(p *process) {
	v, l := p.volume(), w.oracle.line(p.slot())
	if p.node.full && v.writes > 0 {
		return
	}
	v.content, v.writes = append(slices.Clip(v.content), w.nextSerial()), v.writes+1
	if l.writer == p {
		l.head = w.serial
	}
}

func (w *world) writeEverywhere() {
	for _, n := range w.nodes {
		for _, p := range n.processes {
			before := w.serial
			if p.writing() {
				w.write(p)
			}
			if p.alive() && p.started {
				w.writeGroupVolumes(p)
				w.recordTransaction(p, before)
			}
		}
	}
}

// checkErasure checks invariant I11 when a volume is deleted or overwritten. It does not count on the trash.
func (w *world) checkErasure(v *volume, how string) {
	w.checkCopyErasure(v, how)
	if v.writes > 0 && !w.oracle.deletable[v.instance] {
		w.fail("data-lost", "volume %s is %s with %d acknowledged writes", v.id, how, v.writes)
	}
	if v.writes > 0 {
		w.oracle.deleted = append(w.oracle.deleted, v.content)
	}
}

// waive records that a user has allowed the matching slots to continue with other data.
func (w *world) waive(matches func(slot, *line) bool) {
	now := w.nextSerial()
	for s, l := range w.oracle.lines {
		if matches(s, l) {
			l.waived = now
		}
	}
}

// waiveIndex is like waive, for one index of a service. A negative index stands for all.
func (w *world) waiveIndex(service string, index int) {
	w.waive(func(s slot, _ *line) bool {
		return s.service == service && (index < 0 || s.index == strconv.Itoa(index))
	})
}

// allowDeletion records that a user has deleted the matching volumes by name. It must precede the request.
func (w *world) allowDeletion(matches func(storage.VolumeSet) bool) {
	for _, v := range w.scheduler().Storage().Volumes(w.machines()) {
		if matches(v) {
			if w.oracle.deletable[v.Instance] = true; v.Index >= 0 {
				w.waiveIndex(v.Service, v.Index)
				if v.GroupVolume != "" {
					w.waiveGroupVolume(keyOf(v.Volumes[0].ID), v.Host)
				}
				w.waive(func(_ slot, l *line) bool { // a recovered state may list the volume under another index
					return l.writer != nil && placement.InstanceOfTask(l.writer.id) == v.Instance
				})
			}
		}
	}
}

// mayStartEmpty reports whether an instance may continue without its data once the given agent is gone.
func (w *world) mayStartEmpty(a *definition.App, agent string) bool {
	if a.Backup != nil || a.Standby != nil {
		return false
	}
	return a.SelfReplicating || (!w.waitsForLostVolumes() && !w.isReplaced(agent))
}

// waiveMachine records that an operator has declared an agent gone. That does not give up data that is awaited,
// unless a recovered state does not know that the agent had it.
func (w *world) waiveMachine(agent string) {
	recorded := map[slot]bool{}
	for _, v := range w.scheduler().Storage().Volumes(nil) {
		if v.Agent == agent {
			recorded[slot{v.Service, strconv.Itoa(v.Index), "data"}] = true
			w.waiveDispensableCopy(v)
		}
		if a := w.scheduler().Storage().App(v.Service); v.Agent == agent && (a == nil || w.mayStartEmpty(a, agent)) {
			w.waiveIndex(v.Service, v.Index)
		}
	}
	if services.Recovering(w.registry) {
		w.waiveUnknownGroupVolumes()
	}
	peer := w.peers[agent]
	w.waive(func(s slot, l *line) bool {
		a := w.scheduler().Storage().App(s.service)
		return l.machine == peer && (a == nil || w.mayStartEmpty(a, agent) || services.Recovering(w.registry) && !recorded[s])
	})
}

// waiveGoneTask covers a user who removes a service's backups before the scheduler learns that a node is gone.
func (w *world) waiveGoneTask(task string) {
	for _, v := range w.scheduler().Storage().Volumes(nil) {
		if v.Instance != placement.InstanceOfTask(task) || v.Index < 0 || v.State == storage.Lost {
			continue
		}
		if a := w.scheduler().Storage().App(v.Service); a != nil && w.mayStartEmpty(a, v.Agent) {
			w.waiveIndex(v.Service, v.Index)
		}
	}
}

// markForks finds the slots whose last write no recovered leader can know: those whose replaced process still writes
// behind a partition. Data on a machine that the snapshot does not know is exempt only until that machine registers.
func (w *world) markForks() {
	known := map[string]bool{}
	for _, a := range w.registry.Agents() {
		known[a.GetPeerId()] = known[a.GetPeerId()] || a.GetStatus() != registry.Agent_GONE
	}
	for s, l := range w.oracle.lines {
		replaced := func(p *process) bool { return p.slot() == s && l.writer != nil && p.serial < l.waived }
		l.hidden = l.writer != nil && !known[l.machine]
		if l.forked || slices.ContainsFunc(w.processesOf(s.service), replaced) {
			w.fork(s)
		}
	}

	now := w.nextSerial()
	for service := range w.oracle.chosen {
		w.oracle.rewound[service] = now
	}
	for _, l := range w.groupLines {
		if l.bypassed {
			l.free = true
			l.waived = now
		}
	}
}

// fork allows a slot to continue with other data once. The writes of all later processes are checked again.
func (w *world) fork(s slot) {
	l := w.oracle.line(s)
	l.waived = w.nextSerial()
	l.hidden = false
	l.forked = true
	w.oracle.rewound[s.service] = l.waived
}

// forkIfHidden is called when a task is launched.
func (w *world) forkIfHidden(a *attempt) {
	if s := (slot{a.owner, a.index(), "data"}); w.oracle.line(s).hidden {
		w.fork(s)
	}
}
