package simulation

import (
	"time"

	"muster/offers/protocol"
)

// returnPeriod is that of package rewind.
const returnPeriod = 30 * time.Second

// rewinds imitates package rewind, which recognizes a state that was restored without a recovery.
type rewinds struct {
	imageAt  uint64            // the serial number at which the latest snapshot was saved
	receipts map[string]uint64 // the serial number of each peer's latest receipt
	ahead    map[string]bool   // the peers whose receipts the state lacks
	restored time.Time         // zero unless a rewind has not been recovered from
}

// issueReceipt is called when a node receives a message.
func (w *world) issueReceipt(n *node, m *protocol.MasterToAgent) {
	if w.rewinds.receipts == nil {
		w.rewinds.receipts, w.rewinds.ahead = map[string]uint64{}, map[string]bool{}
	}
	if m.GetRegistered() != nil || m.GetRunTask() != nil || m.GetKillTask() != nil || m.GetApplyOperation() != nil {
		w.rewinds.receipts[n.peer()] = w.nextSerial()
	}
}

// restoreImage replaces the replicated state with the latest snapshot, and does not tell the next leader.
func (w *world) restoreImage(step) {
	if len(w.snapshots) == 0 || w.oracle == nil {
		return
	}
	w.advance(2 * time.Second)
	w.registry = w.snapshots[len(w.snapshots)-1].Clone()
	w.rewinds.restored = w.now
	for peer, serial := range w.rewinds.receipts {
		if serial > w.rewinds.imageAt {
			w.rewinds.ahead[peer] = true
		}
	}
	w.markForks()
	w.elect()

	// No leader can know of the data on a node that stays away for longer.
	restored := w.now
	w.after(returnPeriod-time.Millisecond, func() {
		for _, l := range w.oracle.lines {
			l.hidden = l.hidden || (w.rewinds.restored.Equal(restored) && w.rewinds.ahead[l.machine])
		}
		for _, l := range w.groupLines {
			if w.rewinds.restored.Equal(restored) && w.rewinds.ahead[l.machine] {
				w.hideIfUnrecorded(l)
			}
		}
	})
}

// provesRewind reports whether a registration must not reach the master. It then starts the recovery.
func (w *world) provesRewind(n *node) bool {
	if w.rewinds.ahead[n.peer()] {
		w.inTerm(2*time.Second, w.recoverState)
	}
	return w.rewinds.ahead[n.peer()]
}

func (w *world) AwaitedNodes() (names []string) {
	for _, n := range w.nodes {
		proven := w.rewinds.ahead[n.peer()] && n.link != 0
		if proven || (w.reported[n.peer()] == nil && w.now.Sub(w.rewinds.restored) < returnPeriod) {
			names = append(names, n.name)
		}
	}
	return names
}
