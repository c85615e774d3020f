package blob

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"sync"
)

// ErrCorrupt means that the downloaded data did not match the digest. The data has been discarded.
var ErrCorrupt = errors.New("failed to verify the download: its content does not match the digest")

// spaceCheckInterval is the number of bytes written between two checks of the free space.
const spaceCheckInterval = 32 << 20

// Download is the exclusive right to write one blob. Its methods must be called from one goroutine.
type Download struct {
	Ref   Ref
	store *Store
	file  *os.File
	ended chan struct{}

	mu      sync.Mutex
	state   downloadState
	changed chan struct{} // closed and replaced when state changes
}

type downloadState struct {
	written  int64
	resets   int // how often the data was discarded
	complete bool
	ended    bool
}

// Fetch returns once the store has an intact copy of a blob. If there is none, it waits until no other download of the
// blob is running, and calls fill. The data that fill has written is kept for the next call, even if fill fails.
func (s *Store) Fetch(ctx context.Context, r Ref, fill func(*Download) error) error {
	if err := r.Check(); err != nil {
		return err
	}
	if ok, err := s.Verify(r); ok || err != nil {
		return err
	}
	for {
		d, running, err := s.begin(r)
		switch {
		case err != nil:
			return err
		case d != nil:
			defer d.end()
			return fill(d)
		case running == nil:
			return nil
		}
		select {
		case <-running:
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
}

// begin starts a download, or returns a channel that is closed when the running one ends. It returns neither if the
// blob is complete.
func (s *Store) begin(r Ref) (d *Download, running <-chan struct{}, err error) {
	k := r.Key()
	s.mu.Lock()
	defer s.mu.Unlock()
	if other := s.downloads[k]; other != nil {
		return nil, other.ended, nil
	}
	if s.Has(k) {
		return nil, nil, nil
	}
	f, err := os.OpenFile(s.path(k)+partialSuffix, os.O_RDWR|os.O_CREATE, 0o600)
	if err != nil {
		return nil, nil, err
	}
	info, err := f.Stat()
	if err != nil {
		return nil, nil, errors.Join(err, f.Close())
	}
	d = &Download{Ref: r, store: s, file: f, ended: make(chan struct{}), changed: make(chan struct{})}
	d.state.written = min(info.Size(), r.Size)
	s.downloads[k] = d
	return d, nil, nil
}

func (d *Download) end() {
	_ = d.file.Close() // a complete file has been synced, and a partial one is verified when it is completed
	d.store.mu.Lock()
	delete(d.store.downloads, d.Ref.Key())
	d.store.mu.Unlock()
	d.update(func(s *downloadState) { s.ended = true })
	close(d.ended)
}

func (d *Download) update(change func(*downloadState)) {
	d.mu.Lock()
	defer d.mu.Unlock()
	change(&d.state)
	close(d.changed)
	d.changed = make(chan struct{})
}

func (d *Download) snapshot() (downloadState, <-chan struct{}) {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.state, d.changed
}

// Offset returns the number of bytes that have been written.
func (d *Download) Offset() int64 {
	s, _ := d.snapshot()
	return s.written
}

// Reset discards the data.
func (d *Download) Reset() error {
	d.update(func(s *downloadState) { s.written, s.resets = 0, s.resets+1 })
	return d.file.Truncate(0)
}

// StorageError is a failure of the local disk. Another source of the blob would not help.
type StorageError struct{ error }

func (e StorageError) Unwrap() error { return e.error }

// Append copies r, which must start at Offset, to the blob. It returns nil only if the blob is then complete and
// verified, and io.ErrUnexpectedEOF if r ends too early.
func (d *Download) Append(ctx context.Context, r io.Reader) error {
	buffer := make([]byte, 64<<10)
	at := d.Offset()
	for checked := at; at < d.Ref.Size; {
		if at-checked >= spaceCheckInterval {
			if err := d.store.makeRoom(ctx, min(spaceCheckInterval, d.Ref.Size-at)); err != nil {
				return StorageError{err}
			}
			checked = at
		}
		n, err := r.Read(buffer[:min(int64(len(buffer)), d.Ref.Size-at)])
		if _, err := d.file.WriteAt(buffer[:n], at); err != nil {
			return StorageError{err}
		}
		at += int64(n)
		d.update(func(s *downloadState) { s.written = at })
		if errors.Is(err, io.EOF) {
			err = io.ErrUnexpectedEOF
		}
		if err != nil && at < d.Ref.Size {
			return err
		}
	}
	switch ok, err := d.commit(); {
	case err != nil:
		return StorageError{err}
	case !ok:
		return fmt.Errorf("%w %s", ErrCorrupt, d.Ref.Digest)
	}
	return nil
}

// commit gives the file its final name if it matches the digest, and discards its data otherwise.
func (d *Download) commit() (ok bool, err error) {
	if ok, err = matches(d.file, d.Ref); err != nil {
		return false, err
	}
	if !ok {
		return false, d.Reset()
	}
	if err := d.file.Sync(); err != nil {
		return false, err
	}
	d.store.mu.Lock() // Follow must find the file under one of its two names
	err = os.Rename(d.file.Name(), d.store.path(d.Ref.Key()))
	d.store.mu.Unlock()
	if err != nil {
		return false, err
	}
	d.update(func(s *downloadState) { s.complete = true })
	dir, err := os.Open(filepath.Dir(d.file.Name()))
	if err != nil {
		return false, err
	}
	return true, errors.Join(dir.Sync(), dir.Close())
}
