package volume

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"strings"

	"muster/isolate"
	"muster/offers/mesos"
)

// allowedPath is a host path that tasks may mount, including everything below it.
type allowedPath struct {
	path     string
	readOnly bool
}

// parseAllowed parses a list such as "/srv,/etc/ssl:ro".
func parseAllowed(list string) ([]allowedPath, error) {
	var all []allowedPath
	for one := range strings.SplitSeq(list, ",") {
		if one = strings.TrimSpace(one); one == "" {
			continue
		}
		p, ro := strings.CutSuffix(one, ":ro")
		if p, _ = strings.CutSuffix(p, ":rw"); !path.IsAbs(p) {
			return nil, fmt.Errorf("%q is not an absolute path with an optional :ro suffix", one)
		}
		all = append(all, allowedPath{path.Clean(p), ro})
	}
	return all, nil
}

// hostPath returns the volume for a host path. The owner and permissions of the host path are not changed. Mesos:
// src/slave/containerizer/mesos/isolators/volume/host_path.cpp.
func (s *Step) hostPath(p string, mode mesos.Volume_Mode) (isolate.Volume, error) {
	if !path.IsAbs(p) || strings.ContainsRune(p, 0) {
		return isolate.Volume{}, fmt.Errorf("path %q in HOST_PATH volume is not absolute", p)
	}
	p = path.Clean(p)
	in, err := s.findAllowed(p, mode)
	if err == nil {
		err = s.checkMounted(p)
	}
	if err != nil {
		return isolate.Volume{}, err
	}
	info, err := os.Stat(p)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return isolate.Volume{Source: p, Within: in}, s.makeHostPath(p)
	case err != nil:
		return isolate.Volume{}, err
	case p == in && !info.IsDir(): // the operator allowed this exact file, so its symlinks may point anywhere
		real, err := filepath.EvalSymlinks(p)
		return isolate.Volume{Source: real, Within: filepath.Dir(real)}, err
	}
	return isolate.Volume{Source: p, Within: in}, nil
}

// findAllowed returns an allowed host path that contains the requested path and permits the requested access mode.
func (s *Step) findAllowed(p string, mode mesos.Volume_Mode) (string, error) {
	readOnly := false
	for _, a := range s.host {
		switch {
		case !isWithin(p, a.path):
		case a.readOnly && mode != mesos.Volume_RO:
			readOnly = true
		default:
			return a.path, nil
		}
	}
	if readOnly {
		return "", fmt.Errorf("host path %s may only be mounted read-only (setting host_path_volumes), but mode is %v", p, mode)
	}
	return "", fmt.Errorf("host path %s is not allowed on this node: add it to the host_path_volumes setting", p)
}

// makeHostPath creates the directory p if host_path_volume_force_creation permits it.
func (s *Step) makeHostPath(p string) error {
	for _, dir := range s.create {
		if !isWithin(p, dir) {
			continue
		}
		if err := os.MkdirAll(dir, 0o755); err != nil {
			return fmt.Errorf("create host path: %w", err)
		}
		root, err := os.OpenRoot(dir)
		if err != nil {
			return fmt.Errorf("create host path: %w", err)
		}
		defer root.Close()
		below, err := filepath.Rel(dir, p)
		if err == nil {
			err = root.MkdirAll(below, 0o755)
		}
		if err != nil {
			return fmt.Errorf("create host path %s: %w", p, err)
		}
		return nil
	}
	return fmt.Errorf("host path %s does not exist: create it, or add it to the host_path_volume_force_creation setting", p)
}
