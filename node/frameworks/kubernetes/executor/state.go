package executor

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"

	"muster/isolate/lib/backoff"
)

const (
	// intactMarker exists if containerd and the kubelet have started with the state, and have not failed to since.
	intactMarker = "intact"
)

// kubeletCheckpoints match the files whose corruption keeps the kubelet from starting. It recreates missing ones.
var kubeletCheckpoints = []string{"kubelet/*_state", "kubelet/device-plugins/*_checkpoint"}

// state is the locked directory that backs statePaths. Closing it releases the lock.
type state struct{ *os.File }

// lockState waits until no other executor uses a directory.
func lockState(ctx context.Context, dir string) (state, error) {
	f, err := os.Open(dir)
	if err != nil {
		return state{}, err
	}
	ctx, cancel := context.WithTimeout(ctx, startTimeout)
	defer cancel()
	for {
		err := unix.Flock(int(f.Fd()), unix.LOCK_EX|unix.LOCK_NB)
		if err == nil {
			return state{f}, nil
		}
		if !errors.Is(err, unix.EWOULDBLOCK) || !backoff.Sleep(ctx, busyPoll) {
			return state{}, errors.Join(fmt.Errorf("wait for the previous node to release %s: %w", dir, err), f.Close())
		}
	}
}

func (s state) path(name string) string { return filepath.Join(s.Name(), name) }

// repair deletes address leases and damaged checkpoints. Unless the state is marked as intact, it deletes all
// checkpoints, images and containers. It never deletes the files or logs of pods.
func (s state) repair(log *slog.Logger) error {
	_, err := os.Stat(s.path(intactMarker))
	intact := err == nil
	if errors.Is(err, fs.ErrNotExist) {
		log.Info("starting without images, because the node is new or its last start failed")
		err = os.RemoveAll(s.path("containerd"))
	}
	leases, _ := filepath.Glob(s.path("ipam/*/[0-9]*")) // named after the addresses of pods that no longer run
	for _, file := range leases {
		err = errors.Join(err, os.Remove(file))
	}
	for _, pattern := range kubeletCheckpoints {
		files, _ := filepath.Glob(s.path(pattern)) // the pattern is valid
		for _, file := range files {
			if content, readErr := os.ReadFile(file); !intact || readErr != nil || !json.Valid(content) {
				log.Warn("deleting a checkpoint of the kubelet that may be damaged", "file", file)
				err = errors.Join(err, os.RemoveAll(file))
			}
		}
	}
	return err
}

// markIntact first writes the unpacked pause image to the disk, because containerd would not notice its truncation.
func (s state) markIntact() error {
	if err := unix.Syncfs(int(s.Fd())); err != nil {
		return fmt.Errorf("sync %s: %w", s.Name(), err)
	}
	return errors.Join(os.WriteFile(s.path(intactMarker), nil, 0o600), s.Sync())
}

// suspect returns the result of a step that depends on the state. If the step has failed, and not because ctx was
// canceled, the next start repairs the state.
func (s state) suspect(ctx context.Context, err error) error {
	if err == nil || ctx.Err() != nil {
		return err
	}
	return errors.Join(err, os.RemoveAll(s.path(intactMarker)))
}
