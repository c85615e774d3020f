package snapshot

import (
	"errors"
	"fmt"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"muster/isolate/durable"
)

// Store manages the latest snapshots of one node. Several nodes and clusters can share a directory.
type Store struct {
	Dir     string
	Cluster string // the cluster's name
	ID      string // the cluster's ID, because names are not unique
	Node    string
	Keep    int // number of snapshots to retain
}

const (
	stamp  = "20060102T150405Z" // sorts chronologically
	ending = ".snapshot"
)

// prefix returns the prefix of this node's file names.
func (f Store) prefix() string {
	return url.PathEscape(f.Cluster) + "-" + url.PathEscape(f.Node) + "-" + url.PathEscape(f.ID) + "-"
}

// list returns this node's snapshot files, oldest first. A file dated in the future was written while the clock was
// wrong, and is ignored until that date has passed.
func (f Store) list(now time.Time) (names []string, err error) {
	entries, err := os.ReadDir(f.Dir)
	if errors.Is(err, os.ErrNotExist) {
		return nil, nil
	}
	for _, e := range entries {
		if at, ok := f.at(e.Name()); ok && !at.After(now) {
			names = append(names, e.Name())
		}
	}
	slices.Sort(names)
	return names, err
}

// at parses the timestamp in a snapshot's file name. It returns false if the file is not a snapshot of this node.
func (f Store) at(name string) (time.Time, bool) {
	rest, ours := strings.CutPrefix(name, f.prefix())
	rest, whole := strings.CutSuffix(rest, ending)
	at, err := time.Parse(stamp, rest)
	return at, ours && whole && err == nil
}

// Latest returns the time of the latest snapshot, or the zero time if there is none.
func (f Store) Latest(now time.Time) (time.Time, error) {
	names, err := f.list(now)
	if len(names) == 0 {
		return time.Time{}, err
	}
	at, _ := f.at(names[len(names)-1])
	return at, err
}

// Put writes a snapshot and then deletes the oldest ones beyond Keep. It returns the path of the new file.
func (f Store) Put(at time.Time, sealed []byte) (string, error) {
	if err := os.MkdirAll(f.Dir, 0o700); err != nil {
		return "", err
	}
	file := filepath.Join(f.Dir, f.prefix()+at.UTC().Format(stamp)+ending)
	if err := durable.WriteFile(file, sealed, 0o600); err != nil {
		return "", err
	}
	names, err := f.list(at)
	for _, name := range names[:max(0, len(names)-f.Keep)] {
		err = errors.Join(err, os.Remove(filepath.Join(f.Dir, name)))
	}
	if err != nil {
		return file, fmt.Errorf("remove old snapshots: %w", err)
	}
	return file, nil
}
