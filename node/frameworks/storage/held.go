package storage

import (
	"cmp"
	"encoding/json"
	"fmt"
	"slices"
	"time"

	"muster/node/frameworks/placement"
	"muster/node/frameworks/recovery"
)

// An operation in a restored snapshot may since have finished, or have been canceled or reverted. A recovery therefore
// removes it from the catalog, so that no leader of any release resumes it. Confirming it issues a new request.

// holdOperations lists a volume's deletions and active moves, and drops its moves.
func (vol *Volume) holdOperations() {
	for _, c := range vol.copiesWhere(func(c *Copy) bool { return c.state == stateDeleting }) {
		vol.recovery.Hold(recovery.HeldOperation{
			Kind: recovery.HeldWipe, Target: vol.id, Wiped: encodeHeld(vol.recordOf(c)),
			What: fmt.Sprintf("delete the volumes of %s on %s", c.id, c.Host),
		})
	}
	for _, m := range vol.moves {
		if m.Active() {
			vol.holdMove(m)
		} else if vol.isDirectory {
			continue // nodes do not report retained directories as orphans
		}
		// A retained reservation may be in use again, so confirming its move must not delete it.
		vol.mover.forgetSecondary(m)
		vol.mover.drop(vol, m)
	}
}

func (vol *Volume) holdMove(m *Move) {
	if live := vol.liveAt(m.Index); live != nil {
		m.Source = live.id
	}
	h := recovery.HeldOperation{Kind: m.Kind, Target: m.Service, Move: encodeHeld(vol.recordOfMove(m))}
	switch which := fmt.Sprintf("instance %d of %s", m.Index, m.Service); {
	case m.Reverting:
		h.Kind = Revert
		h.What = fmt.Sprintf("return %s to its previous volumes on %s", which, m.Secondary.Host)
	case m.RestoresCopy():
		h.What = fmt.Sprintf("replace the data of %s with its copy on %s", which, m.From.Host)
	case m.Kind == Restore:
		h.What = fmt.Sprintf("replace the data of %s with %s", which, cmp.Or(m.Archive, "an uploaded backup"))
	default:
		h.What = fmt.Sprintf("move %s from %s to %s", which, m.FromHost, m.Host)
	}
	vol.recovery.Hold(h)
}

func encodeHeld(record any) json.RawMessage {
	value, err := json.Marshal(record)
	if err != nil {
		panic(err) // the records have only types that always encode
	}
	return value
}

// heldRequest is the copy that a held operation was deleting, or its move. Both are nil for other operations.
type heldRequest struct {
	wiped *Copy
	move  *Move
}

func decodeHeld(h recovery.HeldOperation) (request heldRequest, _ error) {
	if h.Wiped != nil {
		r, err := decodeCopy(h.Wiped)
		if err != nil {
			return request, err
		}
		request.wiped = r.toCopy()
	}
	if h.Move != nil {
		r, err := decodeMove(h.Move)
		if err != nil {
			return request, err
		}
		request.move = r.Move
		if r.From != nil {
			request.move.From = r.From.toCopy()
		}
		if r.Secondary != nil {
			request.move.Secondary = r.Secondary.toCopy()
		}
	}
	return request, nil
}

// isHeldWipe reports whether a sighting is of a copy that was being deleted, and that no task has used since.
func (vol *Volume) isHeldWipe(f *recovery.Sighting) bool {
	return slices.ContainsFunc(vol.recovery.Held, func(h recovery.HeldOperation) bool {
		if h.Target != vol.id {
			return false
		}
		r, err := decodeHeld(h) // WhyObsolete reports the error
		return err == nil && r.wiped != nil && r.wiped.id == f.ID() && !usedSince(f, r.wiped)
	})
}

// WhyObsolete returns why a held deletion of a copy, or a held move, no longer applies. Otherwise it returns "".
func (cat *Catalog) WhyObsolete(h recovery.HeldOperation) string {
	r, err := decodeHeld(h)
	switch {
	case err != nil:
		return "its record cannot be read: " + err.Error()
	case r.wiped != nil:
		if _, m := cat.mover.withSecondary(r.wiped.id); m != nil || cat.liveByID(r.wiped.id) != nil {
			return "an instance uses these volumes"
		}
		if f := cat.recovery.SightingOf(r.wiped.id); f != nil && usedSince(f, r.wiped) {
			return "an instance has used these volumes since"
		}
	case r.move == nil:
		return ""
	case cat.definitionOf(h.Target) == nil:
		return "the service no longer exists"
	case r.move.RestoresCopy():
		return "the copy must be chosen again"
	case h.Kind == Restore && r.move.Archive == "":
		return "the upload must be repeated"
	case h.Kind != Relocation && cat.WriterVolumeIDs(h.Target) != nil: // each move of a set is held by itself
		return "its writer has other volumes, which only a new request replaces at the same instant"
	default:
		if live := cat.volumes[h.Target].liveAt(r.move.Index); live != nil && live.id != r.move.Source {
			return "the instance has since switched to other volumes, on " + live.Host
		}
	}
	return ""
}

// Repeat issues the request for a held operation that is not obsolete.
func (cat *Catalog) Repeat(now time.Time, h recovery.HeldOperation, machines []placement.Machine) error {
	r, err := decodeHeld(h)
	if err != nil {
		return err
	}
	switch m := r.move; h.Kind {
	case recovery.HeldWipe:
		if cat.releases.byID[r.wiped.id] == nil {
			cat.ensureVolume(r.wiped.Service).discard(r.wiped)
		}
	case Revert:
		err = cat.AttachVolumes(now, m.Secondary.id, m.Index, machines)
	case Relocation, Restore:
		_, err = cat.StartMove(now, MoveRequest{
			Kind: m.Kind, Service: m.Service, Index: &m.Index, Agent: m.Agent, Archive: m.Archive, Secret: m.Secret,
			KeySecret: m.KeySecret,
		}, machines)
	}
	return err
}

// HeldCopy returns the copy that a held operation was deleting, or nil.
func HeldCopy(h recovery.HeldOperation) (*Copy, error) {
	r, err := decodeHeld(h)
	return r.wiped, err
}
