package trash

import (
	"cmp"
	"errors"
	"io/fs"
	"log/slog"
	"maps"
	"slices"
	"sync"

	"golang.org/x/sys/unix"
)

// Trash holds the bins of one node. It is safe for concurrent use.
type Trash struct {
	log   *slog.Logger
	added chan struct{}

	mu       sync.Mutex             // never held during I/O
	locks    map[string]*sync.Mutex // by bin; not held while data is erased
	occupied map[string]uint64      // the device of each bin that is known not to be empty
	sequence uint64                 // the highest Entry.Sequence seen
}

// New returns a Trash. It learns of existing bins from List and Age.
func New(log *slog.Logger) *Trash {
	return &Trash{
		log: log, added: make(chan struct{}, 1), locks: map[string]*sync.Mutex{}, occupied: map[string]uint64{},
	}
}

func (t *Trash) lock(bin string) (unlock func()) {
	t.mu.Lock()
	l := cmp.Or(t.locks[bin], new(sync.Mutex))
	t.locks[bin] = l
	t.mu.Unlock()
	l.Lock()
	return l.Unlock
}

// List returns the entries of the bins, oldest first. On error, it returns those that it could read.
func (t *Trash) List(bins ...string) ([]Entry, error) {
	entries, _, err := t.scan(bins...)
	return entries, err
}

func (t *Trash) scan(bins ...string) (entries, remains []Entry, err error) {
	for _, bin := range bins {
		unlock := t.lock(bin)
		found, left, failure := readBin(bin)
		err = errors.Join(err, failure, t.track(bin, slices.Concat(found, left)...))
		unlock()
		entries, remains = append(entries, found...), append(remains, left...)
	}
	slices.SortFunc(entries, func(a, b Entry) int { return cmp.Compare(a.Sequence, b.Sequence) })
	return entries, remains, err
}

// track records whether a bin is occupied. Freeing one disk then never has to access another, which may hang.
func (t *Trash) track(bin string, entries ...Entry) (err error) {
	var device uint64
	if len(entries) > 0 {
		device, err = deviceOf(bin)
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	delete(t.occupied, bin)
	for _, e := range entries {
		t.occupied[bin], t.sequence = device, max(t.sequence, e.Sequence)
	}
	return err
}

// OccupiedBins returns the bins that may have entries. It does no I/O.
func (t *Trash) OccupiedBins() []string {
	t.mu.Lock()
	defer t.mu.Unlock()
	return slices.Sorted(maps.Keys(t.occupied))
}

// EntriesAdded returns a channel that receives a value after Put has added entries.
func (t *Trash) EntriesAdded() <-chan struct{} { return t.added }

// BinsOn returns the occupied bins on the file system of dir.
func (t *Trash) BinsOn(dir string) (bins []string, err error) {
	device, err := deviceOf(dir)
	t.mu.Lock()
	defer t.mu.Unlock()
	for bin, on := range t.occupied {
		if on == device && err == nil {
			bins = append(bins, bin)
		}
	}
	return bins, err
}

func deviceOf(dir string) (uint64, error) {
	var st unix.Stat_t
	if err := unix.Stat(dir, &st); err != nil {
		return 0, &fs.PathError{Op: "stat", Path: dir, Err: err}
	}
	return st.Dev, nil
}
