package writable

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"time"
	"uuid"

	"muster/isolate"
	"muster/isolate/diskquota"
	"muster/isolate/lib/backoff"
	"muster/isolate/lib/beneath"
	"muster/isolate/lib/durable"
)

const (
	prefix = "layer-" // followed by the ID, in the name of a layer's directory

	// A task's successor can arrive before its container has been destroyed.
	releaseTimeout = time.Minute
	retryInterval  = 50 * time.Millisecond
)

var errInUse = errors.New("another container is still using the writable layer")

// Layers manages the persistent writable layers of an image store. It is safe for concurrent use.
type Layers struct {
	store, unused string // directories
	released      chan struct{}
	moving        sync.Mutex // held while a layer is located or renamed
}

// New returns the layers of the image store in dir.
func New(dir string) *Layers {
	return &Layers{store: dir, unused: filepath.Join(dir, "writable"), released: make(chan struct{}, 1)}
}

// Acquire moves a layer into a container's existing scratch directory, or creates it there. It returns the directory
// for the writes to an image, and deletes the writes to any other image. It is idempotent.
func (l *Layers) Acquire(ctx context.Context, id string, container isolate.ID, image string) (string, error) {
	if parsed, err := uuid.Parse(id); err != nil || parsed.String() != id {
		return "", fmt.Errorf("%w: the writable layer's ID %q is not a UUID", isolate.ErrStart, id)
	}
	scratch := isolate.ScratchDir(l.store, container)
	ctx, cancel := context.WithTimeout(ctx, releaseTimeout)
	defer cancel()
	err := l.move(prefix+id, scratch)
	for errors.Is(err, errInUse) && ctx.Err() == nil {
		time.Sleep(retryInterval)
		err = l.move(prefix+id, scratch)
	}
	if err != nil {
		return "", err
	}
	layer, name := filepath.Join(scratch, prefix+id), strings.TrimPrefix(image, "sha256:")
	images, err := list(layer, "")
	for _, other := range images {
		if other != name {
			err = errors.Join(err, beneath.Remove(layer, filepath.Join(layer, other)))
		}
	}
	dir := filepath.Join(layer, name)
	return dir, errors.Join(err, os.MkdirAll(dir, 0o700), durable.SyncDir(layer), durable.SyncDir(scratch))
}

// move puts the layer with a directory name into scratch.
func (l *Layers) move(name, scratch string) error {
	l.moving.Lock()
	defer l.moving.Unlock()
	containers, err := list(filepath.Join(l.store, "containers"), "")
	if err != nil {
		return err
	}
	for _, c := range containers {
		dir := isolate.ScratchDir(l.store, isolate.ID(c))
		switch _, err := os.Lstat(filepath.Join(dir, name)); {
		case errors.Is(err, fs.ErrNotExist):
		case err != nil, dir == scratch:
			return err
		default:
			return errInUse
		}
	}
	if err := os.MkdirAll(l.unused, 0o700); err != nil { // the disk may be full when the layer is released
		return err
	}
	from, to := filepath.Join(l.unused, name), filepath.Join(scratch, name)
	if err := diskquota.Transfer(from, scratch); err != nil {
		return err
	}
	if err := os.Rename(from, to); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return os.Mkdir(to, 0o700)
}

// Release moves a stopped container's layer, if it has one, out of its scratch directory.
func (l *Layers) Release(container isolate.ID) error {
	scratch := isolate.ScratchDir(l.store, container)
	ids, err := list(scratch, prefix)
	if len(ids) == 0 {
		return err
	}
	l.moving.Lock()
	err = os.Rename(filepath.Join(scratch, prefix+ids[0]), filepath.Join(l.unused, prefix+ids[0]))
	l.moving.Unlock()
	if err != nil {
		return err
	}
	backoff.Wake(l.released)
	return durable.SyncDir(l.unused)
}

// Released receives a value after a layer has become unused.
func (l *Layers) Released() <-chan struct{} { return l.released }

// Unused returns the IDs of the layers that no container has.
func (l *Layers) Unused() ([]string, error) { return list(l.unused, prefix) }

// Delete deletes one of the results of Unused, unless a container has acquired it since.
func (l *Layers) Delete(id string) error {
	aside := filepath.Join(l.store, "part", "left-"+uuid.New().String()) // the store empties part at startup
	l.moving.Lock()
	err := os.Rename(filepath.Join(l.unused, prefix+id), aside)
	l.moving.Unlock()
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	} else if err != nil {
		return err
	}
	return beneath.Remove(aside, aside)
}

// Dir returns the directory of a layer while it is in a container's scratch directory.
func Dir(scratch, id string) string { return filepath.Join(scratch, prefix+id) }

// Discard turns the layer in a container's scratch directory into one that is deleted with the container.
func Discard(scratch, id string) error {
	err := os.Rename(Dir(scratch, id), filepath.Join(scratch, "discarded"))
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}

// list returns the names in dir that have a prefix, without it. A missing directory is empty.
func list(dir, prefix string) (names []string, err error) {
	entries, err := os.ReadDir(dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	for _, e := range entries {
		if name, ok := strings.CutPrefix(e.Name(), prefix); ok {
			names = append(names, name)
		}
	}
	return names, err
}
