package simulation

import (
	"fmt"
	"slices"
	"strconv"
	"time"

	"muster/node/frameworks/services"
	"muster/node/frameworks/storage"
	"muster/node/volumes/wire"
)

// moveModel is what the model knows about a move, from the stored state.
type moveModel struct {
	secondary *storage.Copy // the secondary volumes as last stored

	reading     *volume // the copy that a recovery or attachment is reading, if any
	readsDamage bool    // that was a damaged standby copy
}

func (w *world) startMove(st step) {
	r := storage.MoveRequest{Kind: storage.Relocation, Service: st.args[0], Index: w.indexOf(st)}
	if n := w.hosts[st.args[2]]; n != nil {
		r.Agent = n.id
	} else if at := slices.Index(nodeNames, st.args[2]); at >= 0 && r.Index == nil {
		r.Agent = w.nodes[at].id
	}
	w.request(func(s *services.Scheduler, now time.Time) error {
		_, err := s.Storage().StartMove(now, r, w.machines())
		return err
	})
}

// changeMoves confirms, cancels or reverts the moves of a service that the user has seen in their present state.
func (w *world) changeMoves(st step) {
	w.services.enqueue(func(b *batch) {
		s := w.scheduler()
		for _, m := range s.Storage().Moves() {
			known := w.moves[m.ID]
			if m.Service != st.args[0] || known == nil || idOf(known.secondary) != idOf(m.Secondary) {
				continue
			}
			switch st.op {
			case "cancel-move":
				w.checkRejection(s.Storage().CancelMove(b.now, m.ID))
			case "revert-move":
				w.checkRejection(s.Storage().RevertMove(b.now, m.ID, w.machines()))
			case "confirm-move":
				w.giveUpCopies(m.Service, m.Index)
				if s.Storage().ConfirmMove(b.now, m.ID) == nil {
					b.stored = append(b.stored, func() { w.instanceWiped(idOf(m.Secondary)) })
				}
			}
		}
	})
}

func idOf(i *storage.Copy) string {
	if i == nil {
		return ""
	}
	return i.ID()
}

// directoriesOf returns an instance's volumes, and its node if that is reachable. The list is nil if one is missing.
func (w *world) directoriesOf(i *storage.Copy) (n *node, list []*volume) {
	if n = w.reachableNode(i.Agent); n == nil {
		return nil, nil
	}
	for _, v := range i.Volumes {
		list = append(list, n.volumes[v.ID])
	}
	if slices.Contains(list, nil) {
		return n, nil
	}
	return n, list
}

// observeMoves updates the model from the stored moves.
func (w *world) observeMoves() {
	for _, m := range w.scheduler().Storage().Moves() {
		known := w.moves[m.ID]
		if known == nil {
			known = &moveModel{}
			w.moves[m.ID] = known
			w.checkAutomaticRestore(m)
			w.restoreAttempts[m.Source] = true
		}
		w.observeDamage(m, known)
		if known.secondary != nil && idOf(known.secondary) != idOf(m.Secondary) && (m.Phase == storage.Switched || m.Reverting) {
			w.switchData(m, known)
		}
		if known.secondary = m.Secondary; m.Secondary != nil {
			for _, v := range m.Secondary.Volumes {
				if w.claims[v.ID] == nil {
					agent := m.Secondary.Agent
					w.claims[v.ID] = &claim{service: m.Service, instance: m.Secondary.ID(), agent: agent, abandoned: w.goneAgents[agent]}
					if m.CopiesInstance() && m.Active() && m.Current != nil {
						w.claims[v.ID].copiedOff = m.Current.Agent
					}
				}
			}
		}
	}
}

// switchData checks that a move has copied the last write, and records that the index now has its data elsewhere.
func (w *world) switchData(m storage.Move, known *moveModel) {
	w.checkIntact(m, known)
	if storage.GroupVolumePath(m.Service) != "" {
		if m.Kind != storage.Relocation {
			w.waiveGroupVolume(keyOf(known.secondary.Volumes[0].ID), known.secondary.Host)
			w.oracle.rewound[m.Service] = w.nextSerial()
		}
		return
	}
	if w.oracle != nil {
		if m.Kind != storage.Relocation {
			w.waiveIndex(m.Service, m.Index)
			w.oracle.rewound[m.Service] = w.nextSerial()
		} else if l := w.oracle.lines[slot{m.Service, strconv.Itoa(m.Index), "data"}]; l != nil {
			l.machine = w.peers[known.secondary.Agent]
		}
		return
	}
	if m.Kind == storage.Relocation {
		w.checkFinalCopy(m, known.secondary)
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

// checkFinalCopy checks that the new volumes of a relocation have the last state of the old ones.
func (w *world) checkFinalCopy(m storage.Move, target *storage.Copy) {
	for _, named := range target.Volumes {
		v := w.created[named.ID]
		if v == nil || v.origin == nil || !v.origin.stopped {
			w.fail("volume-lost", "instance %d of %s has switched without a final copy", m.Index, m.Service)
		}
		if source := v.origin.source; source.writes != v.origin.writes {
			w.fail("volume-lost", "%v was written to after its last copy", source.mark)
		}
	}
}

// checkVolumeRequest checks a request of the worker, even if its node will reject it.
func (w *world) checkVolumeRequest(r wire.Request) {
	if r.Operation != wire.Fill {
		return
	}
	if v := w.created[r.Volumes[0].ID]; v != nil && v.isStandby() {
		w.fail("copy-overwritten", "a move writes to the standby copy %s in place", v.instance)
	}
}

// checkOverwrite is called before a move or a restore replaces a volume's data.
func (w *world) checkOverwrite(v *volume) {
	if w.oracle != nil && v.role != "" {
		w.checkErasure(v, "overwritten")
	}
}

// pendingMove describes a move that should have finished. It cancels the moves that cannot, as a user would.
func (w *world) pendingMove() (pending string) {
	for _, m := range w.scheduler().Storage().Moves() {
		if !m.Active() {
			continue
		}
		pending = fmt.Sprintf("the %s of %s is in the phase %s: %s", m.Kind, m.Service, m.Phase, m.Error)
		hopeless := m.Waiting != "" || w.mayBeStuck(m.Service) ||
			!slices.ContainsFunc(w.nodes, func(n *node) bool { return n.id == m.Agent })
		if storage.GroupVolumePath(m.Service) != "" {
			isMissing := func(i *storage.Copy) bool {
				return i != nil && !w.isAvailable(storage.VolumeSet{Service: m.Service, Reservation: i.Reservation()})
			}
			hopeless = hopeless || isMissing(m.From) || (m.Reverting && isMissing(m.Secondary)) ||
				(m.CopiesInstance() && isMissing(m.Current))
			m.Reverting, m.From, m.Current = false, nil, nil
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
			w.request(func(s *services.Scheduler, now time.Time) error { return s.Storage().CancelMove(now, m.ID) })
		}
	}
	return pending
}
