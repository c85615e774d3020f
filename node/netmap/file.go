package netmap

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"

	"github.com/fsnotify/fsnotify"
)

// File is the name of the map's file in the node's network directory. The daemon replaces the file atomically.
const File = "map.json"

// SubstitutePath returns the file in memory that holds a newer map than File while the disk is full. It is named after
// the current version of File, so replacing File invalidates it. The result is empty if there is no File.
func SubstitutePath(dir string) string {
	path, err := filepath.Abs(filepath.Join(dir, File))
	info, statErr := os.Stat(path)
	if err != nil || statErr != nil {
		return ""
	}
	return fmt.Sprintf("/run/muster-map-%08x-%d.json", crc32.ChecksumIEEE([]byte(path)), info.ModTime().UnixNano())
}

// Changes are the events on File after which the map must be loaded again. Chmod announces a new substitute.
const Changes = fsnotify.Create | fsnotify.Chmod

// Load reads the map in dir. If there is no file yet, it returns an empty map.
func Load(dir string) (*Map, error) {
	path := filepath.Join(dir, File)
	data, err := os.ReadFile(SubstitutePath(dir))
	if errors.Is(err, fs.ErrNotExist) {
		data, err = os.ReadFile(path)
	}
	if errors.Is(err, fs.ErrNotExist) {
		return &Map{}, nil
	}
	if err != nil {
		return nil, fmt.Errorf("read network map: %w", err)
	}
	m := &Map{}
	if err = json.Unmarshal(data, m); err == nil {
		err = m.Check()
	}
	if err != nil {
		return nil, fmt.Errorf("read network map %s: %w", path, err)
	}
	return m, nil
}

// Check returns an error if a required field of the network map is missing.
func (m *Map) Check() error {
	for id, n := range m.Nodes {
		if n == nil || len(n.Blocks) == 0 || !n.Address().Is4() {
			return fmt.Errorf("node %s has no address block", id)
		}
	}
	for name, s := range m.Services {
		if s == nil || !s.VIP.Is4() {
			return fmt.Errorf("service %s has no virtual IP", name)
		}
	}
	if slices.Contains(slices.Collect(maps.Values(m.JobTasks)), nil) {
		return errors.New("a job task is null")
	}
	return nil
}

// Watch loads the network map in dir and passes the result to the callback, once immediately and again whenever the
// file is replaced. It returns when ctx is done.
func Watch(ctx context.Context, dir string, changed func(*Map, error)) error {
	w, err := fsnotify.NewWatcher()
	if err != nil {
		return fmt.Errorf("watch network map: %w", err)
	}
	defer w.Close()
	if err := w.Add(dir); err != nil {
		return fmt.Errorf("watch network map in %s: %w", dir, err)
	}
	changed(Load(dir))
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-w.Errors: // the event queue overflowed, so a change may have been missed
			changed(Load(dir))
		case e := <-w.Events:
			if filepath.Base(e.Name) == File && e.Has(Changes) {
				changed(Load(dir))
			}
		}
	}
}
