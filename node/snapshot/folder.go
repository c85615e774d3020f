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

// Folder holds the latest snapshots of one node. Several nodes, and clusters, may have the same directory.
type Folder struct {
	Dir     string
	Cluster string // its name
	ID      string // of the cluster: many have one name
	Node    string
	Keep    int // so many are kept
}

const (
	stamp  = "20060102T150405Z" // it sorts as time does
	ending = ".snapshot"
)

// prefix of the names of this node's files.
func (f Folder) prefix() string {
	return url.PathEscape(f.Cluster) + "-" + url.PathEscape(f.Node) + "-" + url.PathEscape(f.ID) + "-"
}

// list returns this node's files up to now, the oldest first. Later ones were written by a clock that was wrong, or
// this one is: they count when their time has come.
func (f Folder) list(now time.Time) (names []string, err error) {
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

// at is when a file was written; false if it is none of this node's snapshots.
func (f Folder) at(name string) (time.Time, bool) {
	rest, ours := strings.CutPrefix(name, f.prefix())
	rest, whole := strings.CutSuffix(rest, ending)
	at, err := time.Parse(stamp, rest)
	return at, ours && whole && err == nil
}

// Latest is when the last snapshot was written, the zero time if there is none.
func (f Folder) Latest(now time.Time) (time.Time, error) {
	names, err := f.list(now)
	if len(names) == 0 {
		return time.Time{}, err
	}
	at, _ := f.at(names[len(names)-1])
	return at, err
}

// Put writes a snapshot, and then removes the oldest of too many. It returns the file.
func (f Folder) Put(at time.Time, sealed []byte) (string, error) {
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
