package runc

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"muster/isolate/runc/state"
)

// hostRoot describes the root file system of a container without an image: the host's directories, read-only. It
// excludes the hidden paths, and /run, which holds the sockets of the host's services.
type hostRoot struct {
	hidden []string // resolved for each container, because a renewal can point a link at a new key
}

func newHostRoot(hidden []string) (*hostRoot, error) {
	_, err := resolveSymlinks(hidden)
	return &hostRoot{hidden: hidden}, err
}

// resolveSymlinks returns the given paths with their symlinks resolved. It omits paths that do not exist.
func resolveSymlinks(paths []string) ([]string, error) {
	var out []string
	for _, path := range paths {
		real, err := filepath.EvalSymlinks(path)
		if errors.Is(err, os.ErrNotExist) {
			continue
		}
		if err != nil {
			return nil, fmt.Errorf("%s: %w", path, err)
		}
		out = append(out, real)
	}
	return out, nil
}

// privateDirs lists the top-level directories that are not shared with the host.
var privateDirs = map[string]bool{
	"proc": true, "sys": true, "dev": true, "tmp": true, "run": true, "mnt": true, "lost+found": true,
}

// addMounts adds the host's top-level directories and symlinks to the task.
func (h *hostRoot) addMounts(t *state.Task) error {
	if err := h.entries(t, "/", privateDirs); err != nil {
		return err
	}
	// Add the entries of /mnt individually instead of the whole directory, because the sandbox is mounted below /mnt.
	if err := h.entries(t, "/mnt", map[string]bool{"mesos": true}); err != nil && !errors.Is(err, os.ErrNotExist) {
		return err
	}
	const resolver = "/run/systemd/resolve" // where /etc/resolv.conf may point
	if _, err := os.Stat(resolver); err == nil {
		t.Mounts = append(t.Mounts, state.Mount{Source: resolver, Target: resolver})
	}
	hidden, err := resolveSymlinks(h.hidden)
	if err != nil {
		return err
	}
	// Mask systemd-resolved's sockets: one of them lets root monitor all DNS queries on the machine.
	sockets, err := filepath.Glob(resolver + "/io.systemd.*")
	t.Masked = slices.Concat(hidden, sockets)
	return err
}

func (h *hostRoot) entries(t *state.Task, parent string, skip map[string]bool) error {
	entries, err := os.ReadDir(parent)
	if err != nil {
		return err
	}
	for _, e := range entries {
		path := filepath.Join(parent, e.Name())
		switch {
		case skip[e.Name()]:
		case e.IsDir():
			t.Mounts = append(t.Mounts, state.Mount{Source: path, Target: path})
		case e.Type() == os.ModeSymlink:
			to, err := os.Readlink(path)
			if err != nil {
				return err
			}
			t.Links = append(t.Links, state.Link{Path: path, To: to})
		}
	}
	return nil
}
