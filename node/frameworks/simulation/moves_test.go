package simulation

import (
	"fmt"
	"slices"
	"strconv"
	"time"

	"muster/node/frameworks/services"
	"muster/node/frameworks/services/protection"
)

// moveModel is what the model knows about a move, from the stored state and from its own imitation of the worker.
type moveModel struct {
	secondary *services.Instance // the secondary volumes as last stored
	writes    map[*volume]int    // the source's write counts when the last pass copied it

	readsDamage bool // its standby copy was damaged when the worker last worked on it
}

// workerInterval is the time between two steps of the simulated worker. Faults can come between a step and its report.
const workerInterval = time.Second

func (w *world) startMove(st step) {
	r := services.MoveRequest{Kind: protection.Relocation, Service: st.args[0], Index: new(st.number(1))}
	if w.scenario.has("project") {
		r.Index = nil
	}
	if st.op == "restore" {
		r.Kind, r.Archive = protection.Restore, "/backups"
		w.userRestores[r.Service] = true
	} else if n := w.hosts[st.args[2]]; n != nil {
		r.Agent = n.id
	} else if at := slices.Index(nodeNames, st.args[2]); at >= 0 && r.Index == nil {
		r.Agent = w.nodes[at].id
	}
	w.request(func(s *services.Scheduler, now time.Time) error {
		_, err := s.StartMove(now, r, w.machines())
		if err == nil && r.Kind == protection.Restore && r.Index != nil && *r.Index > 0 {
			if below, _ := s.CurrentVolumes(r.Service, new(*r.Index-1)); below.Instance == "" {
				w.serviceModels[r.Service].sparse = true // the restore may take the last disk
			}
		}
		return err
	})
}

// changeMoves confirms, cancels or reverts the moves of a service that the user has seen in their present state.
func (w *world) changeMoves(st step) {
	w.services.enqueue(func(b *batch) {
		s := w.scheduler()
		for _, m := range s.Moves() {
			known := w.moves[m.ID]
			if m.Service != st.args[0] || known == nil || idOf(known.secondary) != idOf(m.Secondary) {
				continue
			}
			switch st.op {
			case "cancel-move":
				w.checkRejection(s.CancelMove(b.now, m.ID))
			case "revert-move":
				w.checkRejection(s.RevertMove(b.now, m.ID, w.machines()))
			case "confirm-move":
				w.giveUpCopies(m.Service, m.Index)
				if s.ConfirmMove(b.now, m.ID) == nil {
					b.stored = append(b.stored, func() { w.instanceWiped(idOf(m.Secondary)) })
				}
			}
		}
	})
}

func idOf(i *services.Instance) string {
	if i == nil {
		return ""
	}
	return i.ID()
}

// directoriesOf returns an instance's volumes, and its node if that is reachable. The list is nil if one is missing.
func (w *world) directoriesOf(i *services.Instance) (n *node, list []*volume) {
	at := slices.IndexFunc(w.nodes, func(n *node) bool { return n.id == i.Agent && n.registered && !n.partitioned })
	if at < 0 {
		return nil, nil
	}
	for _, v := range i.Volumes {
		list = append(list, w.nodes[at].volumes[v.ID])
	}
	if slices.Contains(list, nil) {
		return w.nodes[at], nil
	}
	return w.nodes[at], list
}

// observeMoves updates the model from the stored moves, and starts the worker if there is work.
func (w *world) observeMoves() {
	moves := w.scheduler().Moves()
	for _, m := range moves {
		known := w.moves[m.ID]
		if known == nil {
			known = &moveModel{}
			w.moves[m.ID] = known
			w.checkAutomaticRestore(m)
			w.restoreAttempts[m.Source] = true
		}
		if known.secondary != nil && idOf(known.secondary) != idOf(m.Secondary) && (m.Phase == protection.Switched || m.Reverting) {
			w.switchData(m, known)
		}
		if known.secondary = m.Secondary; m.Secondary != nil {
			for _, v := range m.Secondary.Volumes {
				if w.claims[v.ID] == nil {
					agent := m.Secondary.Agent
					w.claims[v.ID] = &claim{service: m.Service, instance: m.Secondary.ID(), agent: agent, abandoned: w.goneAgents[agent]}
				}
			}
		}
	}
	if w.workerTerm != w.term && slices.ContainsFunc(moves, func(m protection.Move) bool { return m.Active() }) {
		w.workerTerm = w.term
		w.inTerm(workerInterval, func() { w.services.enqueue(w.work) })
	}
}

// switchData checks that a move has copied the last write, and records that the index now has its data elsewhere.
func (w *world) switchData(m protection.Move, known *moveModel) {
	w.checkIntact(m, known)
	if services.GroupVolumePath(m.Service) != "" {
		if m.Kind != protection.Relocation {
			w.waiveGroupVolume(keyOf(known.secondary.Volumes[0].ID))
		}
		return
	}
	if w.oracle != nil {
		if m.Kind != protection.Relocation {
			w.waiveIndex(m.Service, m.Index)
			w.oracle.rewound[m.Service] = true
		} else if l := w.oracle.lines[slot{m.Service, strconv.Itoa(m.Index), "data"}]; l != nil {
			l.machine = w.peers[known.secondary.Agent]
		}
		return
	}
	for v, writes := range known.writes {
		if m.Kind == protection.Relocation && v.writes != writes {
			w.fail("volume-lost", "%v was written to after its last copy", v.mark)
		}
	}
	if m.Kind == protection.Relocation && len(known.writes) == 0 {
		w.fail("volume-lost", "instance %d of %s has switched without a final copy", m.Index, m.Service)
	}
	for _, named := range known.secondary.Volumes {
		s, c := slot{m.Service, strconv.Itoa(m.Index), named.Path}, w.claims[named.ID]
		delete(w.data, s)
		c.latest = nil
		for _, n := range w.nodes {
			if v := n.volumes[named.ID]; v != nil {
				v.mark, v.markedBy, c.directory, w.data[s] = s, w.nextSerial(), v, v
			}
		}
	}
}

// work imitates one step of package worker for each move.
func (w *world) work(*batch) {
	w.workerTerm = 0
	for _, m := range w.scheduler().Moves() {
		if m.Phase != protection.Copying && m.Phase != protection.Finalizing || w.moves[m.ID] == nil {
			continue
		}
		r := protection.MoveReport{ID: m.ID, Attempt: m.Attempt, Outcome: w.transfer(m)}
		if r.Outcome != protection.Copied && r.Outcome != protection.Finalized {
			r.Error = "a node is unavailable"
		}
		if r.Outcome == protection.Damaged {
			r.Error = damagedFile
		}
		w.inTerm(workerInterval/2, func() {
			w.request(func(s *services.Scheduler, now time.Time) error { return s.ReportMove(now, r) })
		})
	}
}

func (w *world) transfer(m protection.Move) protection.MoveOutcome {
	if m.Phase == protection.Copying && m.RestoresCopy() && w.isUnused(m.From.Reservation()) {
		w.moves[m.ID].readsDamage = *w.integrityOf(m.From.Reservation()) != intact
	}
	if w.failsCheck(m) {
		return protection.Damaged
	}
	if services.GroupVolumePath(m.Service) != "" {
		return w.transferGroup(m)
	}
	target, copies := w.directoriesOf(m.Secondary)
	if m.Phase == protection.Copying || m.CopiesInstance() {
		if target == nil || target.unmounted || target.full {
			return protection.Interrupted
		}
		if copies == nil {
			return protection.NotCreated
		}
	}
	if m.Phase == protection.Copying && m.Reverting {
		return protection.Copied
	}
	if m.Phase == protection.Copying && m.RestoresCopy() {
		return w.useCopy(m, copies[0])
	}
	if m.Phase == protection.Copying && !m.CopiesInstance() {
		return w.fill(m, copies[0], nil)
	}
	if m.Current == nil {
		return protection.Interrupted
	}
	source, originals := w.directoriesOf(m.Current)
	switch {
	case originals == nil || source.unmounted:
		return protection.Interrupted
	case w.outdated(originals[0], m.Current.Reservation().Generation):
		return protection.Outdated
	case m.Phase == protection.Copying:
		return w.copyInstance(m, copies[0], originals[0])
	case source.uses(originals[0]):
		return protection.Interrupted
	}
	w.moves[m.ID].writes = map[*volume]int{}
	for _, v := range originals {
		w.moves[m.ID].writes[v], v.generation = v.writes, m.Current.Reservation().Generation
	}
	if m.CopiesInstance() && w.copyInstance(m, copies[0], originals[0]) != protection.Copied {
		return protection.Outdated
	}
	return protection.Finalized
}

// copyInstance imitates one pass of a relocation.
func (w *world) copyInstance(m protection.Move, target, source *volume) protection.MoveOutcome {
	if !m.UpdatesStandby() {
		if target.isStandby() {
			w.fail("copy-overwritten", "a move writes to the standby copy %s in place", target.instance)
		}
		return w.fill(m, target, source)
	}
	r, outcome := protection.PassReport{Copy: m.From.ID(), Time: w.wallClock(), Lineage: source.lineage}, protection.Copied
	if target.rejects(source) {
		r.Error, r.Diverged, outcome = "the copy is newer than its source", true, protection.Outdated
	} else {
		w.overwriteCopy(target, source)
		target.standby.sequence = w.nextSerial()
	}
	w.reportPass(r, target, source.lastWrite())
	return outcome
}

// pendingMove describes a move that should have finished. It cancels the moves that cannot, as a user would.
func (w *world) pendingMove() (pending string) {
	for _, m := range w.scheduler().Moves() {
		if !m.Active() {
			continue
		}
		pending = fmt.Sprintf("the %s of %s is in the phase %s: %s", m.Kind, m.Service, m.Phase, m.Error)
		hopeless := m.Waiting != "" || w.mayBeStuck(m.Service) ||
			!slices.ContainsFunc(w.nodes, func(n *node) bool { return n.id == m.Agent })
		if services.GroupVolumePath(m.Service) != "" {
			m.Reverting, m.From, m.Current = false, nil, nil // its directories are never lost
		}
		if m.Reverting {
			target, _ := w.directoriesOf(m.Secondary)
			hopeless = hopeless || target == nil
		}
		if m.From != nil {
			_, from := w.directoriesOf(m.From)
			hopeless = hopeless || from == nil
		}
		if m.Current != nil && !w.restoresOnReplacement(m) {
			_, originals := w.directoriesOf(m.Current)
			hopeless = hopeless || originals == nil
		}
		if hopeless {
			w.request(func(s *services.Scheduler, now time.Time) error { return s.CancelMove(now, m.ID) })
		}
	}
	return pending
}
