package blob

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"hash"
	"io"
	"os"
	"path/filepath"
	"sync"
)

// ErrCorrupt means that the downloaded data did not match the digest. The data has been discarded.
var ErrCorrupt = errors.New("failed to verify the download: its content does not match the digest")

// CorruptError is ErrCorrupt with the digests.
type CorruptError struct{ Want, Got string }

func (e CorruptError) Error() string { return fmt.Sprint(ErrCorrupt, " ", e.Want) }
func (e CorruptError) Unwrap() error { return ErrCorrupt }

// spaceCheckInterval is the number of bytes written between two checks of the free space.
const spaceCheckInterval = 32 << 20

// Download is the exclusive right to write one blob. Its methods must be called from one goroutine.
type Download struct {
	Ref   Ref
	store *Store
	file  *os.File
	ended chan struct{}

	sum      hash.Hash // of the first hashed bytes
	hashed   int64
	expected string // see ExpectDigest

	mu      sync.Mutex
	state   downloadState
	changed chan struct{} // closed and replaced when state changes; see advance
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
	f, err := os.OpenFile(s.Path(k)+partialSuffix, os.O_RDWR|os.O_CREATE, 0o600)
	if err != nil {
		return nil, nil, err
	}
	info, err := f.Stat()
	if err != nil {
		return nil, nil, errors.Join(err, f.Close())
	}
	d = &Download{Ref: r, store: s, file: f, sum: sha256.New(), ended: make(chan struct{}), changed: make(chan struct{})}
	if r.Digest != "" { // otherwise, damage from a power failure would go unnoticed
		d.state.written = min(info.Size(), r.Size)
	}
	if err := f.Truncate(d.state.written); err != nil {
		return nil, nil, errors.Join(err, f.Close())
	}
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

// advance records the number of bytes written. It wakes the followers only once per batch, because a slow link delivers
// one packet at a time, and every node of the site would pay for each wake-up.
func (d *Download) advance(written int64) {
	const batch = 128 << 10
	d.mu.Lock()
	before := d.state.written
	d.state.written = written
	d.mu.Unlock()
	if written/batch != before/batch {
		d.update(func(*downloadState) {})
	}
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

// ExpectDigest sets the digest that the data must match if Ref has none. It applies until the next Reset.
func (d *Download) ExpectDigest(digest string) { d.expected = digest }

// Reset discards the data.
func (d *Download) Reset() error {
	d.sum, d.hashed, d.expected = sha256.New(), 0, ""
	d.update(func(s *downloadState) { s.written, s.resets = 0, s.resets+1 })
	return d.file.Truncate(0)
}

// StorageError is a failure of the local disk. Another source of the blob would not help.
type StorageError struct{ Err error }

func (e StorageError) Error() string { return e.Err.Error() }
func (e StorageError) Unwrap() error { return e.Err }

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
		// Hash the data as it arrives, because the nodes that stream from this one wait for the verification.
		if d.hashed == at {
			d.sum.Write(buffer[:n])
			d.hashed += int64(n)
		}
		at += int64(n)
		d.advance(at)
		if errors.Is(err, io.EOF) {
			err = io.ErrUnexpectedEOF
		}
		if err != nil && at < d.Ref.Size {
			return err
		}
	}
	n, err := io.Copy(d.sum, io.NewSectionReader(d.file, d.hashed, at-d.hashed)) // if the download was resumed
	if d.hashed += n; err != nil {
		return StorageError{err}
	}
	got, want := digestOf(d.sum), cmp.Or(d.Ref.Digest, d.expected)
	if want != "" && got != want {
		if err := d.Reset(); err != nil {
			return StorageError{err}
		}
		return CorruptError{Want: want, Got: got}
	}
	if err := d.commit(got); err != nil {
		return StorageError{err}
	}
	return nil
}

// commit gives the verified file its final name.
func (d *Download) commit(digest string) error {
	err := d.file.Sync()
	if err == nil && d.Ref.Digest == "" {
		err = os.WriteFile(d.store.Path(d.Ref.Key())+digestSuffix, []byte(digest), 0o600)
	}
	if err != nil {
		return err
	}
	d.store.mu.Lock() // Follow must find the file under one of its two names
	err = os.Rename(d.file.Name(), d.store.Path(d.Ref.Key()))
	d.store.mu.Unlock()
	if err != nil {
		return err
	}
	d.update(func(s *downloadState) { s.complete = true })
	dir, err := os.Open(filepath.Dir(d.file.Name()))
	if err != nil {
		return err
	}
	return errors.Join(dir.Sync(), dir.Close())
}
