package agentguard

import (
	"context"
	"crypto/rand"
	"errors"
	"net/http"
	"strings"
	"time"

	"muster/node/feature"
	"muster/offers/claim"
	"muster/offers/registry"
)

const (
	storeName = "placement"
	keyRecord = "key" // the other records are named by peer ID
	// maxAccepted limits the size of a node's record, in bytes.
	maxAccepted = 32768 * macSize
)

// record holds the cluster's key, the claims of one node that were accepted without a proof, or one node's roster.
type record struct {
	Key        []byte `json:"key,omitempty"`
	Epoch      uint64 `json:"epoch,omitempty"`      // the recovery epoch in which Key or Converted was set
	Converted  bool   `json:"converted,omitempty"`  // the node has not registered since Key was created, so it has no proofs
	AcceptNext bool   `json:"acceptNext,omitempty"` // the node's next registration may lack proofs
	Accepted   []byte `json:"accepted,omitempty"`   // a proof for such registrations
	Pinned     []byte `json:"pinned,omitempty"`     // the node's accepted description, as an encoded AgentInfo

	PinnedTexts map[string]string `json:"pinnedTexts,omitempty"` // the typed form of the numbers in Pinned

	AcceptUntil time.Time `json:"acceptUntil,omitzero"` // after this time, such a registration waits for an admin
	Roster      roster    `json:"roster,omitzero"`
}

// prepareStore deletes the records of removed members, and creates the key if there is none. The members that exist at
// that time may have tasks and volumes without proofs.
func (t *term) prepareStore(ctx context.Context) error {
	return t.table.Update(ctx, func(tx *feature.Tx[record]) error {
		stored := tx.Encoded()
		t.Read(func(s *registry.State) {
			for name := range stored {
				if s.MemberRemoved(strings.TrimSuffix(name, rosterSuffix)) {
					tx.Delete(name)
				}
			}
			if stored[keyRecord] == nil {
				tx.Put(keyRecord, record{Key: []byte(rand.Text()), Epoch: s.Recovery().GetEpoch()})
				unproven := record{AcceptNext: true}
				if t.converting.Load() {
					unproven.AcceptUntil = time.Now().Add(acceptPeriod)
				}
				if epoch := s.Recovery().GetEpoch(); t.converting.Load() || epoch != 0 {
					unproven.Converted, unproven.Epoch = true, epoch
				}
				for _, m := range s.Members() {
					tx.Put(m.GetPeerId(), unproven)
				}
			}
		})
		return nil
	})
}

func (t *term) ensureKey() ([]byte, error) {
	r, found, err := t.table.Get(keyRecord)
	if !found {
		if err := t.prepareStore(context.Background()); err != nil { // the end of the term fails the write
			return nil, err
		}
		r, _, err = t.table.Get(keyRecord)
	}
	return r.Key, err
}

// loadRecord returns a node's record. After a snapshot without a key was restored, the members that the snapshot lacks
// are readmitted too late for prepareStore. They have no valid proofs either, so loadRecord creates their records.
func (t *term) loadRecord(peer string) (record, error) {
	r, found, err := t.table.Get(peer)
	if m := t.member(peer); found || err != nil || m == nil || m.GetTokenId() != "" { // readmission uses no token
		return r, err
	}
	var epoch uint64
	t.Read(func(s *registry.State) { epoch = s.Recovery().GetEpoch() })
	if key, _, err := t.table.Get(keyRecord); err != nil || epoch == 0 || key.Epoch != epoch {
		return r, err
	}
	err = t.table.Update(context.Background(), func(tx *feature.Tx[record]) (err error) {
		if r, found, err = tx.Get(peer); !found && err == nil {
			r.AcceptNext, r.Converted, r.Epoch = true, true, epoch
			tx.Put(peer, r)
		}
		return err
	})
	return r, err
}

// acceptClaims stores a proof for a node's claims, if its record still allows that. It returns the new record.
func (t *term) acceptClaims(s signer, claims []claim.Claim) (r record, err error) {
	err = t.table.Update(context.Background(), func(tx *feature.Tx[record]) (err error) {
		if r, _, err = tx.Get(s.peer); err != nil || !r.AcceptNext {
			return err
		}
		known := s.verifier(r.Accepted).macs
		for _, c := range claims {
			if mac := s.mac(c); !known[string(mac)] {
				r.Accepted, known[string(mac)] = append(r.Accepted, mac...), true
			}
		}
		r.AcceptNext, r.Converted, r.Accepted = false, false, r.Accepted[max(0, len(r.Accepted)-maxAccepted):]
		tx.Put(s.peer, r)
		if len(claims) > 0 {
			tx.Delete(s.peer + rosterSuffix) // it would invalidate the accepted tasks
		}
		t.awaitingAdmin.Delete(s.peer)
		return nil
	})
	return r, err
}

// Routes implements feature.Feature.
func (g *Guard) Routes() []feature.Route {
	return []feature.Route{{
		Pattern: "POST /muster/v1/members/{peer}/accept", Handle: feature.JSON(g.serveAccept),
		Forwarders: feature.Operators,
	}, {
		Pattern: "POST /muster/v1/members/{peer}/accept-resources", Handle: feature.JSON(g.serveAcceptResources),
		Forwarders: feature.Operators,
	}}
}

// serveAccept makes the leader trust a node's next registration, for example after it got another machine's disk.
func (g *Guard) serveAccept(r *http.Request) (any, error) {
	return g.changeRecord(r, func(stored *record) {
		stored.AcceptNext, stored.AcceptUntil, stored.Pinned = true, time.Now().Add(acceptPeriod), nil
	})
}

// serveAcceptResources makes the leader pin the description in a node's next registration.
func (g *Guard) serveAcceptResources(r *http.Request) (any, error) {
	return g.changeRecord(r, func(stored *record) { stored.Pinned = nil })
}

// changeRecord changes the record of the node that a request names, and makes that node register again.
func (g *Guard) changeRecord(r *http.Request, change func(*record)) (any, error) {
	t, peer := g.term.Load(), r.PathValue("peer")
	if t == nil {
		return nil, feature.ErrNotLeading
	}
	member := t.member(peer)
	if member == nil {
		return nil, feature.Errorf(http.StatusNotFound, "peer %.100q is not a member: see `muster node list`", peer)
	}
	if feature.ReportChanged(r.Context(), member.GetName()); !t.confined(peer) {
		return struct{}{}, nil // all its registrations are trusted
	}
	err := t.table.Update(r.Context(), func(tx *feature.Tx[record]) error {
		stored, _, err := tx.Get(peer)
		change(&stored)
		tx.Put(peer, stored)
		return err
	})
	t.oversized.Delete(peer)
	t.closeLinks(func(l *agentLink) bool { return l.peer == peer })
	return struct{}{}, err
}

func (t *term) isRemoved(peer string) (removed bool) {
	t.Read(func(s *registry.State) { removed = s.MemberRemoved(peer) })
	return removed
}

// deleteMember deletes the records and the ledger of a removed member, which can never register again.
func (t *term) deleteMember(tx *feature.Tx[record], peer string) {
	tx.Delete(peer)
	tx.Delete(peer + rosterSuffix)
	t.deleteLedger(peer)
}

// deleteConfinement deletes the ledger, the roster and the pinned description of a node that has been promoted. They
// are no longer updated, so after a demotion they would invalidate the tasks and resources that it has gained since.
func (t *term) deleteConfinement(peer string) error {
	t.deleteLedger(peer)
	_, hasRoster, rosterErr := t.table.Get(peer + rosterSuffix)
	stored, _, err := t.table.Get(peer)
	if err := errors.Join(rosterErr, err); err != nil {
		return err
	}
	if !hasRoster && stored.Pinned == nil { // the usual case must not wait for other updates
		return nil
	}
	return t.table.Update(context.Background(), func(tx *feature.Tx[record]) error {
		stored, _, err := tx.Get(peer)
		stored.Pinned = nil
		tx.Put(peer, stored)
		tx.Delete(peer + rosterSuffix)
		return err
	})
}

func (t *term) deleteLedger(peer string) {
	t.awaitingAdmin.Delete(peer)
	t.oversized.Delete(peer)
	t.mu.Lock()
	defer t.mu.Unlock()
	delete(t.ledgers, peer)
}
