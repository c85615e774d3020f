package recovery

import (
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"slices"
)

// Kinds of a HeldOperation, in addition to those of a Move.
const (
	HeldWipe     = "wipe"
	HeldDeletion = "deletion"

	// These cannot be confirmed. The operator repeats the original command instead.
	HeldMaintenance = "maintenance"
	HeldDrain       = "drain"
	LaterPushes     = "push"   // a notice about the image pushes that the recovered state may lack
	Rewind          = "rewind" // a notice that the voters had gone back in time; Target is the node that proved it
)

// HeldOperation is an operation that was in progress in the recovered state.
type HeldOperation struct {
	Kind   string `json:"kind"`
	Target string `json:"target"` // a service ID, or the name of an object outside this scheduler
	What   string `json:"what"`   // completes the sentence "muster was about to …"

	// Only package storage reads these.
	Move  json.RawMessage `json:"move,omitempty"`
	Wiped json.RawMessage `json:"wiped,omitempty"`
}

// ID identifies the operation in requests.
func (h HeldOperation) ID() string { return DifferenceID(h.Kind, h.What) }

// DifferenceID returns an ID that depends only on its arguments.
func DifferenceID(kind, subject string) string {
	return fmt.Sprintf("%s-%.4x", kind, sha256.Sum256([]byte(subject)))
}

// Hold adds an operation to Held. Deletions of services stay last, because confirming one can make the others obsolete.
func (r *State) Hold(h HeldOperation) {
	r.RemoveHeld(h.ID()) // an earlier recovery may have held it too
	at := slices.IndexFunc(r.Held, func(other HeldOperation) bool { return other.Kind == HeldDeletion })
	if at < 0 || h.Kind == HeldDeletion {
		at = len(r.Held)
	}
	r.Held = slices.Insert(r.Held, at, h)
}

// RemoveHeld removes the operation with an ID.
func (r *State) RemoveHeld(id string) {
	r.Held = slices.DeleteFunc(r.Held, func(h HeldOperation) bool { return h.ID() == id })
}
