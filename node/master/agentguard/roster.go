package agentguard

import (
	"context"
	"encoding/binary"
	"fmt"
	"slices"
	"strconv"
	"time"

	"muster/isolate/lib/backoff"
	"muster/node/feature"
	"muster/offers/claim"
)

const (
	rosterSuffix   = "/roster"       // follows the peer ID in the name of a roster's record
	rosterInterval = 2 * time.Second // the minimum time between two writes of a node's roster
	rosterBatch    = 64              // rosters in each Raft write
)

// roster lists the tasks and executors that a node had at one moment. It invalidates the proofs of all earlier launches
// that it does not list. Later launches are stamped with at least its serial number, so they need not wait for a write.
type roster struct {
	Serial uint64 `json:"serial"`
	Live   []byte `json:"live,omitempty"`   // the MACs of the Work
	Killed []byte `json:"killed,omitempty"` // those of Live whose kill is enforced
}

// Work identifies a task or an executor on a node. Stored grants contain it, so its format must not change.
type Work string

// WorkOf returns the Work for the result of claim.TaskName or claim.ExecutorName.
func WorkOf(framework, name string) Work {
	return Work(append(append(strconv.AppendQuoteToASCII(make([]byte, 0, 256), framework), ' '), name...))
}

func (id workID) task() Work     { return WorkOf(id.framework, claim.TaskName(id.id)) }
func (id workID) executor() Work { return WorkOf(id.framework, claim.ExecutorName(id.id)) }

func (w Work) listed() claim.Claim { return claim.Claim{Name: "listed " + string(w)} }

// stamp returns the part of a proof that dates a launch. It has the size of two MACs. The first holds a tag for finding
// the stamp, and the serial number.
func (s signer) stamp(w Work, serial uint64) []byte {
	mac := s.mac(claim.Claim{Name: fmt.Sprintf("stamp %d %s", serial, w)})
	return append(binary.BigEndian.AppendUint64(s.stampTag(w), serial), mac...)
}

const tagSize = macSize - 8

func (s signer) stampTag(w Work) []byte { return s.mac(w.listed())[:tagSize] }

// rosterCheck decides which of the work that earlier leaders have placed on a node is still current.
type rosterCheck struct {
	serial                  uint64
	live, killed, presented verifier
	serials                 map[string]uint64 // unverified, by tag
}

func newRosterCheck(r roster, presented verifier) rosterCheck {
	c := rosterCheck{r.Serial, presented.verifier(r.Live), presented.verifier(r.Killed), presented, map[string]uint64{}}
	for part := range presented.macs {
		if len(part) == macSize {
			c.serials[part[:tagSize]] = max(c.serials[part[:tagSize]], binary.BigEndian.Uint64([]byte(part[tagSize:])))
		}
	}
	return c
}

func (c rosterCheck) isCurrent(w Work) bool {
	return c.serial == 0 || c.live.proves(w.listed()) || c.launchedLater(w)
}

// isKilled allows for a framework that has used the task's ID again.
func (c rosterCheck) isKilled(w Work) bool { return c.killed.proves(w.listed()) && !c.launchedLater(w) }

func (c rosterCheck) launchedLater(w Work) bool {
	serial := c.serials[string(c.presented.stampTag(w))]
	return serial >= c.serial && c.presented.macs[string(c.presented.stamp(w, serial)[macSize:])]
}

// stampLaunches adds stamps to the proofs of a launch that the ledger has recorded.
func (b *ledger) stampLaunches(s signer, framework string, proofs map[string][]byte) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for name, proof := range proofs {
		if claim.IsLaunch(name) {
			proofs[name] = append(proof, s.stamp(WorkOf(framework, name), b.serial)...)
		}
	}
}

// clockSerial only skips the numbers that a restored snapshot lacks. A wrong clock invalidates no current proof.
func clockSerial() uint64 { return uint64(max(0, time.Now().UnixMilli())) }

// nextRoster returns the current roster of a node that has registered.
func (b *ledger) nextRoster() roster {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.serial = max(b.serial+1, clockSerial())
	r := roster{Serial: b.serial, Live: slices.Grow([]byte(nil), len(b.tasks)*macSize)}
	busy := map[workID]bool{}
	for id, t := range b.tasks {
		if t.state.Terminal() || t.omitted {
			continue
		}
		busy[workID{id.framework, t.executor.GetValue()}] = true
		if t.listed == nil { // each end of a task causes a roster, which lists all the others
			t.listed = b.link.mac(t.work.listed())
		}
		r.Live = append(r.Live, t.listed...)
		if t.killed {
			r.Killed = append(r.Killed, t.listed...)
		}
	}
	for id, e := range b.executors {
		if !e.omitted || busy[id] {
			r.Live = append(r.Live, b.link.mac(id.executor().listed())...)
		}
	}
	return r
}

// markRosterStale schedules a write of a node's roster. It does not block.
func (t *term) markRosterStale(peer string) {
	t.staleRosters.Store(peer, true)
	backoff.Wake(t.rostersChanged)
}

// storeRosters writes the stale rosters until ctx is done.
func (t *term) storeRosters(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-t.rostersChanged:
		}
		var stale []string
		for peer := range t.staleRosters.Range {
			t.staleRosters.Delete(peer)
			stale = append(stale, peer.(string))
		}
		for peers := range slices.Chunk(stale, rosterBatch) {
			t.storeRosterBatch(ctx, peers)
		}
		backoff.Sleep(ctx, rosterInterval)
	}
}

func (t *term) storeRosterBatch(ctx context.Context, peers []string) {
	err := t.table.Update(ctx, func(tx *feature.Tx[record]) error {
		for _, peer := range peers {
			if t.isRemoved(peer) {
				t.deleteMember(tx, peer)
			} else if !t.confined(peer) { // it was promoted
				tx.Delete(peer + rosterSuffix)
			} else if b := t.ledgerOf(peer); b.accepting.Load() > 0 {
				t.markRosterStale(peer)
			} else {
				tx.Put(peer+rosterSuffix, record{Roster: b.nextRoster()})
			}
		}
		return nil
	})
	if err != nil && ctx.Err() == nil {
		t.guard.cfg.Log.Warn("failed to invalidate the proofs of finished tasks, will retry", "err", err)
		for _, peer := range peers {
			t.markRosterStale(peer)
		}
	}
}

// invalidateEnded schedules a roster, after work has ended. It requires b.mu.
func (b *ledger) invalidateEnded() {
	if b.link != nil { // otherwise the ledger lacks the work of earlier leaders
		b.link.term.markRosterStale(b.link.peer)
	}
}
