package runc

import (
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"

	"golang.org/x/sys/unix"

	"muster/isolate"
	"muster/isolate/runc/state"
)

// Config.TransientDir is used only while it has this much free space, so that running containers can record their exits.
const (
	minTransientBytes  = 2 << 20
	minTransientInodes = 512
)

// transientStore tracks the containers whose directories are below Config.TransientDir.
type transientStore struct {
	dir string // this driver's subdirectory, created on demand; "" if there is no Config.TransientDir
	log *slog.Logger

	mu       sync.Mutex
	parents  map[isolate.ID]isolate.ID // replaces the parents' lists of nested containers, which are on disk
	unusable bool                      // the last add failed
}

// openTransientStore finds the transient containers of earlier drivers for cfg.Dir. It identifies cfg.Dir by its inode,
// because daemons in different mount namespaces may use the same path.
func openTransientStore(cfg Config, log *slog.Logger) (*transientStore, error) {
	s := &transientStore{log: log, parents: map[isolate.ID]isolate.ID{}}
	if cfg.TransientDir == "" {
		return s, nil
	}
	var owner unix.Stat_t
	if err := unix.Stat(cfg.Dir, &owner); err != nil {
		return nil, fmt.Errorf("container directory: %w", err)
	}
	dir := filepath.Join(cfg.TransientDir, fmt.Sprintf("%d-%d", owner.Dev, owner.Ino))
	entries, err := os.ReadDir(dir)
	// Create the directory before any container starts, because only an existing directory can be hidden.
	if err := errors.Join(ignoreGone(err), os.MkdirAll(cfg.TransientDir, 0o700)); err != nil {
		s.warnUnusable(err)
		return s, nil
	}
	s.dir = dir
	for _, e := range entries {
		if strings.HasPrefix(e.Name(), ".") {
			continue
		}
		var parent isolate.ID // unknown if the start was interrupted
		if task, err := state.Dir(filepath.Join(dir, e.Name())).ReadTask(); err == nil && task.Parent != nil {
			parent = isolate.ID(task.Parent.ID)
		}
		s.parents[isolate.ID(e.Name())] = parent
	}
	return s, nil
}

// add assigns a container to the store, unless the store's file system is full or read-only.
func (s *transientStore) add(id, parent isolate.ID) {
	if s.dir == "" {
		return
	}
	err := s.ensureWritable()
	s.mu.Lock()
	defer s.mu.Unlock()
	if err == nil {
		s.parents[id] = parent
	} else if !s.unusable {
		s.warnUnusable(err)
	}
	s.unusable = err != nil
}

func (s *transientStore) warnUnusable(err error) {
	s.log.Warn("command checks will write to the node's directory", "err", err)
}

func (s *transientStore) ensureWritable() error {
	if err := os.MkdirAll(s.dir, 0o700); err != nil {
		return err
	}
	var fs unix.Statfs_t
	switch err := unix.Statfs(s.dir, &fs); {
	case err != nil:
		return fmt.Errorf("%s: %w", s.dir, err)
	case fs.Flags&unix.ST_RDONLY != 0:
		return fmt.Errorf("%s is read-only", s.dir)
	case fs.Bavail*uint64(fs.Bsize) < minTransientBytes, fs.Files > 0 && fs.Ffree < minTransientInodes:
		return fmt.Errorf("%s is almost full", s.dir)
	}
	return nil
}

func (s *transientStore) contains(id isolate.ID) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	_, ok := s.parents[id]
	return ok
}

func (s *transientStore) delete(id isolate.ID) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.parents, id)
}

func (s *transientStore) list() []isolate.ID {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Sorted(maps.Keys(s.parents))
}

func (s *transientStore) nestedIn(parent isolate.ID) (ids []string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for id, p := range s.parents {
		if p == parent {
			ids = append(ids, string(id))
		}
	}
	return ids
}

// close removes the store's directory, unless it has containers that the next driver must destroy.
func (s *transientStore) close() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.parents) > 0 {
		return nil
	}
	if _, err := os.Lstat(s.dir); err != nil { // on a read-only file system, even removing a missing file fails
		return ignoreGone(err)
	}
	return os.RemoveAll(s.dir)
}
