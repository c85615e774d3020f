package trial

import (
	"errors"
	"fmt"
	"io"
	"os"
)

// previousFile maps the digest of a binary to the predecessor that it replaced.
const previousFile = "previous.json"

type predecessor struct {
	Digest        string `json:"digest"`
	Installed     bool   `json:"installed,omitempty"` // it is the installed binary rather than a stored one
	OperationKind int    `json:"operation_kind"`      // the newest that it supports
}

// predecessorOf returns the zero value if no predecessor is known.
func (s store) predecessorOf(digest string) (predecessor, error) {
	var all map[string]predecessor
	err := s.read(previousFile, &all)
	return all[digest], err
}

// KeepPrevious protects the binary that the running trial replaces from deletion, if there is one. The new daemon does
// this, not its supervisor.
func (d *Daemon) KeepPrevious() error {
	change := d.change.Load()
	if !d.OnTrial() || change.Kind != Binary {
		return nil
	}
	replaced := predecessor{Digest: d.state.Binary, OperationKind: d.self.OperationKind}
	if replaced.Digest == "" {
		replaced.Digest, replaced.Installed = change.Installed, true
	}
	earlier, err := d.store.predecessorOf(d.state.Binary) // still needed if this trial fails
	all := map[string]predecessor{d.state.Binary: earlier, change.Binary: replaced}
	return errors.Join(err, d.store.write(previousFile, all))
}

// PreviousOperationKind returns the newest kind of operation that the result of OpenPrevious supports, or 0 if that is
// unknown. OpenPrevious reports the reason.
func (d *Daemon) PreviousOperationKind() int {
	if d == nil || d.OnTrial() {
		return 0
	}
	d.previousOnce.Do(func() { d.previous, _ = d.store.predecessorOf(d.state.Binary) })
	return d.previous.OperationKind
}

// OpenPrevious opens the binary that the last upgrade replaced. It must support the given kind of operation.
func (d *Daemon) OpenPrevious(operationKind int) (io.ReadCloser, error) {
	if d == nil {
		return nil, errors.New("this daemon cannot restart itself")
	}
	p, err := d.store.predecessorOf(d.state.Binary)
	switch {
	case err != nil:
		return nil, err
	case p.Digest == "":
		return nil, errors.New("it has no previous binary")
	case p.OperationKind < operationKind:
		return nil, errors.New("its previous binary cannot read the cluster's data, because the cluster has used newer features")
	}
	path := d.store.path(binaryPrefix + p.Digest)
	if p.Installed {
		path = d.self.InstalledPath
	}
	if digest, err := digestOfFile(path); err != nil || digest != p.Digest {
		return nil, errors.Join(fmt.Errorf("its previous binary %s has changed", path), err)
	}
	return os.Open(path)
}
