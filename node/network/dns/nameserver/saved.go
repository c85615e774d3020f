package nameserver

import (
	"context"
	"encoding/json"
	"io/fs"
	"log/slog"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"muster/isolate/lib/backoff"
	"muster/isolate/lib/durable"
	"muster/node/network/dns/record"
)

const (
	savedFile = "dns-records.json" // in the directory of the cluster network

	// Limits on the interval between saves. Within these limits, the interval is saveShare times as long as the last
	// save took.
	minSaveInterval = time.Second
	maxSaveInterval = 10 * time.Second
	saveShare       = 100

	keepLoadedFor = time.Minute // how long the file's contents stay in memory after they were read
)

// savedRecords is the copy of the .mesos records on disk. The daemon writes the copy. The daemon and muster-net both
// fall back to it when they have no newer records. Entries never expire.
type savedRecords struct {
	path     string
	snapshot func() map[string]record.Entry // nil in muster-net, which only reads
	log      *slog.Logger
	changed  chan struct{} // signaled by put; capacity 1

	mu     sync.Mutex
	recent map[string]savedEntry // entries that were looked up since the last save

	loading sync.Mutex
	loaded  map[string]savedEntry // the file's contents; nil unless they were needed recently
	version fs.FileInfo           // identifies the version of the file that is cached in the field loaded
}

type savedEntry struct {
	Entry record.Entry `json:"entry"`
	At    time.Time    `json:"at"` // when the entry was last known to be current
}

func newSavedEntry(e record.Entry) savedEntry {
	at := time.Now().Add(-e.Age)
	e.Age, e.ValidFor, e.Leaderless = 0, 0, false
	return savedEntry{e, at}
}

func newSavedRecords(dir string, snapshot func() map[string]record.Entry, log *slog.Logger) *savedRecords {
	return &savedRecords{
		path: filepath.Join(dir, savedFile), snapshot: snapshot, log: log,
		changed: make(chan struct{}, 1), recent: map[string]savedEntry{},
	}
}

// DeleteSavedRecords deletes the copy of the .mesos records in dir, if there is one.
func DeleteSavedRecords(dir string) error { return os.RemoveAll(filepath.Join(dir, savedFile)) }

// get returns the saved entry of a name.
func (s *savedRecords) get(name string) (record.Entry, bool) {
	saved, known := s.load()[name]
	saved.Entry.Age = max(time.Since(saved.At), 0)
	return saved.Entry, known
}

// put queues an entry for saving to disk. Stale entries are ignored.
func (s *savedRecords) put(name string, e record.Entry) {
	if s.snapshot == nil || !e.IsCurrent() {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if _, known := s.recent[name]; known || len(s.recent) < record.MaxCachedNames {
		s.recent[name] = newSavedEntry(e)
	}
	signal(s.changed)
}

// load returns the file's contents, which must not be modified. A damaged file counts as empty.
func (s *savedRecords) load() map[string]savedEntry {
	s.loading.Lock()
	defer s.loading.Unlock()
	version, err := os.Stat(s.path)
	if err != nil {
		return nil // nothing has been saved yet
	}
	if s.loaded != nil && os.SameFile(version, s.version) && version.ModTime().Equal(s.version.ModTime()) {
		return s.loaded
	}
	if s.loaded == nil {
		time.AfterFunc(keepLoadedFor, func() {
			s.loading.Lock()
			defer s.loading.Unlock()
			s.loaded = nil
		})
	}
	s.loaded, s.version = map[string]savedEntry{}, version
	data, err := os.ReadFile(s.path)
	if err == nil {
		err = json.Unmarshal(data, &s.loaded)
	}
	if err != nil {
		s.log.Warn("failed to read the saved DNS records", "file", s.path, "err", err)
		clear(s.loaded)
	}
	return s.loaded
}

// run saves the records to disk after lookups, and once more when ctx is done.
func (s *savedRecords) run(ctx context.Context) {
	failing := false
	for stopping := false; !stopping; {
		select {
		case <-ctx.Done():
			stopping = true
		case <-s.changed:
		}
		began := time.Now()
		err := s.save()
		if err != nil && !failing {
			s.log.Warn("failed to save the DNS records", "err", err)
		}
		failing = err != nil
		backoff.Sleep(ctx, min(max(saveShare*time.Since(began), minSaveInterval), maxSaveInterval))
	}
}

// save writes the records to disk. If the node has all records, it replaces the file's contents. Otherwise it merges in
// the results of recent lookups. The file is not written if nothing has changed.
func (s *savedRecords) save() error {
	s.mu.Lock()
	recent := s.recent
	s.recent = map[string]savedEntry{}
	s.mu.Unlock()
	if len(recent) == 0 {
		return nil
	}
	previous, next := s.load(), map[string]savedEntry{}
	if all := s.snapshot(); all != nil {
		for name, e := range all {
			next[name] = newSavedEntry(e)
		}
	} else {
		maps.Copy(next, previous)
		maps.Copy(next, recent)
		maps.DeleteFunc(next, func(_ string, saved savedEntry) bool { return !saved.Entry.Exists })
		evictOldest(next)
	}
	if maps.EqualFunc(previous, next, sameRecords) {
		return nil
	}
	data, err := json.Marshal(next)
	if err != nil {
		return err
	}
	return durable.WriteFile(s.path, data, 0o600)
}

func evictOldest(entries map[string]savedEntry) {
	newestFirst := func(a, b string) int { return entries[b].At.Compare(entries[a].At) }
	names := slices.SortedFunc(maps.Keys(entries), newestFirst)
	for _, name := range names[min(len(names), record.MaxCachedNames):] {
		delete(entries, name)
	}
}

func sameRecords(x, y savedEntry) bool {
	a, b := x.Entry, y.Entry
	return slices.Equal(a.Addresses, b.Addresses) && slices.Equal(a.Services, b.Services) &&
		maps.EqualFunc(a.Targets, b.Targets, slices.Equal) && maps.EqualFunc(a.Locations, b.Locations, slices.Equal)
}
