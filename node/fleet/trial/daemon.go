package trial

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"os"
	"sync"
	"sync/atomic"
)

// handover is passed to the next binary in the environment. Its format may only gain fields.
type handover struct {
	InstalledPath string `json:"installed_path"`
	Binary        string `json:"binary,omitempty"` // digest of the receiver; empty for the installed binary
	OnTrial       bool   `json:"on_trial,omitempty"`
	OperationKind int    `json:"operation_kind,omitempty"` // the supervisor's Config.OperationKind, if OnTrial
}

// Daemon is the running daemon's access to trials. It is safe for concurrent use. A nil Daemon stands for a node that
// cannot restart itself, because it runs inside a test or has read its configuration from a pipe.
type Daemon struct {
	store      store
	self       handover
	state      state     // constant once Open has returned
	supervisor io.Writer // receives health reports; nil unless on trial

	previousOnce sync.Once
	previous     predecessor // of the running binary

	staging atomic.Bool // set while Stage runs, and after it has succeeded
	change  atomic.Pointer[staged]
	restart chan struct{} // closed when a change has been staged

	mu    sync.Mutex
	probe func() Health // nil until WatchHealth is called
}

// OnTrial reports whether this daemon may still be rolled back. If so, it must not write any data that the previous
// release cannot read. The result never changes during the life of a process.
func (d *Daemon) OnTrial() bool { return d != nil && d.self.OnTrial }

// LimitOperationKind returns the newest kind of replicated-state operation that the node may announce, given the newest
// that this binary supports. During a trial, the previous binary must support it too.
func (d *Daemon) LimitOperationKind(supported int) int {
	if d.OnTrial() {
		return min(supported, d.self.OperationKind)
	}
	return supported
}

// InstalledPath returns the path of the binary that the service manager or the user started.
func (d *Daemon) InstalledPath() (string, error) {
	if d == nil {
		return os.Executable()
	}
	return d.self.InstalledPath, nil
}

// Settings returns the settings that this process must use.
func (d *Daemon) Settings() []byte {
	switch {
	case d == nil:
		return nil
	case d.OnTrial():
		return d.change.Load().applyTo(d.state.setup).Settings
	}
	return d.state.Settings
}

// Status describes the last change of a kind. A change leaves the phase Pending only while the daemon restarts.
func (d *Daemon) Status(kind Kind) Status {
	if d == nil {
		return Status{}
	}
	if c := d.change.Load(); c != nil && c.Kind == kind {
		return Status{ID: c.ID, Phase: Pending}
	}
	return d.state.Last[kind]
}

// Stage stores a change durably, and makes the daemon restart with it. It does nothing if the last change of that kind
// has the same ID. After an error, the node is unchanged.
func (d *Daemon) Stage(c Change) error {
	switch {
	case d == nil:
		return errors.New("this daemon cannot restart itself: start it with a regular file as --config")
	case c.ID == "" || c.Kind != Binary && c.Kind != Settings || c.Timeout < 0:
		return fmt.Errorf("invalid change with kind %q, ID %q and timeout %v", c.Kind, c.ID, c.Timeout)
	case d.Status(c.Kind).ID == c.ID:
		return nil
	case d.OnTrial() || d.staging.Swap(true):
		return ErrBusy
	}
	change, err := d.writeChange(c)
	if err != nil {
		d.staging.Store(false)
		return fmt.Errorf("failed to store the new %s: %w", c.Kind, err)
	}
	d.change.Store(change)
	close(d.restart)
	return nil
}

func (d *Daemon) writeChange(c Change) (change *staged, err error) {
	if err := d.store.create(); err != nil {
		return nil, err
	}
	change = &staged{Kind: c.Kind, ID: c.ID, Timeout: cmp.Or(c.Timeout, DefaultTimeout)}
	if c.Kind == Settings {
		change.Settings = c.Settings
	} else if change.Installed, err = digestOfFile(d.self.InstalledPath); err == nil {
		change.Binary, err = d.store.addBinary(c.Binary)
	}
	if err == nil {
		change.Faults = d.currentFaults()
		err = d.store.write(stagedFile, change)
	}
	if err != nil {
		return nil, errors.Join(err, d.store.prune(d.state.Binary))
	}
	return change, nil
}

// Restart makes the daemon restart without a change, unless it is about to restart anyway.
func (d *Daemon) Restart() {
	if !d.OnTrial() && !d.staging.Swap(true) {
		close(d.restart)
	}
}
