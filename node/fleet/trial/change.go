package trial

import (
	"errors"
	"io"
	"time"
)

// Kind is the type of a change.
type Kind string

// The kinds of changes.
const (
	Binary   Kind = "binary"
	Settings Kind = "settings"
)

// DefaultTimeout is the default of Change.Timeout. It leaves time to stop a hung daemon and to start the previous one
// within the 75 seconds after which the leader replaces a node's tasks.
const DefaultTimeout = 45 * time.Second

// Change replaces the daemon's binary, or its settings from the cluster.
type Change struct {
	Kind     Kind
	ID       string        // chosen by the caller; a retry needs a new ID
	Binary   io.Reader     // the executable, if Kind is Binary; a read error cancels the change
	Settings []byte        // all settings, if Kind is Settings
	Timeout  time.Duration // time limit for the new daemon to become healthy [DefaultTimeout]
}

// ErrBusy means that another change is staged or on trial.
var ErrBusy = errors.New("another change of this node is in progress")

// Phase is the progress of a change.
type Phase string

// The phases of a change.
const (
	Pending    Phase = "pending" // staged or on trial
	Confirmed  Phase = "confirmed"
	RolledBack Phase = "rolled-back"
	Superseded Phase = "superseded" // another binary was installed on the machine later
)

// Status describes a change. The zero value means that there has been none.
type Status struct {
	ID    string    `json:"id"`
	Phase Phase     `json:"phase"`
	Cause string    `json:"cause,omitempty"` // why the change was undone; further lines hold the daemon's last output
	Time  time.Time `json:"time,omitzero"`   // when the change left the phase Pending
}
