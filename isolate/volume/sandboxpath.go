package volume

import (
	"errors"
	"fmt"
	"io/fs"
	"path"
	"path/filepath"
	"slices"
	"syscall"

	"muster/isolate"
	"muster/offers/mesos"
)

// sandboxPath returns the volume for a path in the sandbox of the container or of its parent. If the path does not
// exist, it is created as a directory with the same owner as the sandbox. Mesos:
// src/slave/containerizer/mesos/isolators/volume/sandbox_path.cpp.
func sandboxPath(spec *isolate.Spec, v *mesos.Volume, kind mesos.Volume_Source_SandboxPath_Type, p string) (isolate.Volume, error) {
	if path.IsAbs(p) {
		return isolate.Volume{}, fmt.Errorf("path '%s' in SANDBOX_PATH volume is absolute", p)
	}
	if p = path.Clean(p); !filepath.IsLocal(p) {
		return isolate.Volume{}, fmt.Errorf("path '%s' in SANDBOX_PATH volume escapes the sandbox", p)
	}
	sandbox := ""
	switch kind {
	case mesos.Volume_Source_SandboxPath_SELF:
		if !path.IsAbs(v.GetContainerPath()) {
			return isolate.Volume{}, errors.New("'container_path' is relative for SANDBOX_PATH volume SELF type")
		}
		sandbox = spec.Sandbox
	case mesos.Volume_Source_SandboxPath_PARENT:
		if spec.Parent == "" {
			return isolate.Volume{}, errors.New("SANDBOX_PATH volume PARENT type only works for nested container")
		}
		if sandbox = spec.ParentSandbox; sandbox == "" {
			return isolate.Volume{}, errors.New("failed to locate the sandbox for the parent container")
		}
	default:
		return isolate.Volume{}, errors.New("unknown SANDBOX_PATH volume type")
	}
	if err := makeInSandbox(spec, sandbox, p); err != nil {
		return isolate.Volume{}, fmt.Errorf("create '%s' in the sandbox: %w", p, err)
	}
	return isolate.Volume{Source: filepath.Join(sandbox, p), Within: sandbox}, nil
}

// makeInSandbox creates the directory p and its parents in a sandbox. Existing entries are not changed, because they
// may belong to another user.
func makeInSandbox(spec *isolate.Spec, sandbox, p string) error {
	root, err := spec.OpenSandbox(sandbox)
	if err != nil {
		return err
	}
	defer root.Close()
	info, err := root.Stat(".")
	if err != nil {
		return err
	}
	owner := info.Sys().(*syscall.Stat_t) // this type assertion always succeeds on Linux
	var missing []string                  // missing directories, innermost first
	for dir := p; dir != "."; dir = filepath.Dir(dir) {
		if _, err = root.Stat(dir); err == nil {
			break
		}
		if !errors.Is(err, fs.ErrNotExist) {
			return err
		}
		missing = append(missing, dir)
	}
	for _, name := range slices.Backward(missing) {
		if err := root.Mkdir(name, 0o755); err != nil && !errors.Is(err, fs.ErrExist) {
			return err
		}
		if err := root.Lchown(name, int(owner.Uid), int(owner.Gid)); err != nil {
			return err
		}
	}
	return nil
}
