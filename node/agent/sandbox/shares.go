package sandbox

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"strings"

	"google.golang.org/protobuf/proto"

	"muster/isolate"
	"muster/node/agent/volume"
	"muster/offers/mesos"
)

// IsParentVolume reports whether a volume is a directory in the parent container's sandbox.
func IsParentVolume(v *mesos.Volume) bool {
	s := v.GetSource()
	return s.GetType() == mesos.Volume_Source_SANDBOX_PATH && s.GetSandboxPath().GetType() == mesos.Volume_Source_SandboxPath_PARENT
}

// ValidateShares validates the volumes that a container mounts from its parent's sandbox. It returns a description of
// the first problem, or "" if there is none.
func ValidateShares(c *mesos.ContainerInfo) string {
	for _, v := range c.GetVolumes() {
		if !IsParentVolume(v) {
			continue
		}
		p, target := v.GetSource().GetSandboxPath().GetPath(), v.GetContainerPath()
		first, _, _ := strings.Cut(path.Clean(p), "/")
		switch {
		case !filepath.IsLocal(p) || first == ".":
			return fmt.Sprintf("volume %q: sandbox_path.path %q is not a path below its parent's sandbox", target, p)
		case first == "containers" || first == "tasks":
			return fmt.Sprintf("volume %q: sandbox_path.path %q contains the sandboxes of other containers", target, p)
		case path.Clean(target) == "." || path.Clean(target) == "/" || !path.IsAbs(target) && !filepath.IsLocal(target):
			return fmt.Sprintf("volume: container_path %q is not a path below the sandbox or the root", target)
		}
	}
	return ""
}

// MountParentVolumes adds mounts to a nested container's Spec for the volumes that come from its parent's sandbox. If
// such a path lies inside one of the parent's persistent volumes, the mount refers to that volume.
func MountParentVolumes(s *isolate.Spec, parent string, volumes []volume.Volume) {
	var rest []*mesos.Volume
	for _, v := range s.Container.GetVolumes() {
		if !IsParentVolume(v) {
			rest = append(rest, v)
			continue
		}
		inside := path.Clean(v.GetSource().GetSandboxPath().GetPath())
		source, dir := filepath.Join(parent, inside), parent
		for _, p := range volumes {
			if volume.Within(inside, p.Target) {
				source, dir = filepath.Join(p.Dir, strings.TrimPrefix(inside, p.Target)), p.Dir
			}
		}
		s.Volumes = append(s.Volumes, isolate.Volume{
			Source: source, Within: dir, Target: path.Clean(v.GetContainerPath()), ReadOnly: v.GetMode() == mesos.Volume_RO,
		})
	}
	if len(rest) < len(s.Container.GetVolumes()) {
		s.Container = proto.CloneOf(s.Container)
		s.Container.Volumes = rest
	}
}

// makeShares creates any missing directories that a container shares through its parent's sandbox. Each directory is
// owned by the user of the first container that uses it. makeShares runs in a background job. Symbolic links that other
// containers have created cannot lead out of the parent's sandbox, either here or at mount time.
func (s *Sandboxes) makeShares(spec isolate.Spec, user string) error {
	var root *os.Root
	for _, v := range spec.Volumes {
		inside, err := filepath.Rel(spec.ParentSandbox, v.Source)
		if err != nil || !filepath.IsLocal(inside) {
			continue // a source outside the parent's sandbox is a persistent volume
		}
		if root == nil {
			if root, err = spec.OpenSandbox(spec.ParentSandbox); err != nil {
				return fmt.Errorf("sandbox of the parent: %w", err)
			}
			defer root.Close()
		}
		if err = s.makeShare(root, inside, user); err != nil {
			return fmt.Errorf("%w: volume %s: %w", isolate.ErrStart, v.Target, err)
		}
	}
	return nil
}

// makeShare creates a shared directory unless the path exists. The directory is world-writable, because the containers
// that share it may run as different users from their images. Other users of the host cannot reach it.
func (s *Sandboxes) makeShare(root *os.Root, inside, user string) error {
	_, err := root.Stat(inside)
	if !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if err := root.MkdirAll(inside, 0o755); err != nil {
		return err
	}
	if err := root.Chmod(inside, 0o777); err != nil {
		return err
	}
	return s.chown(root, user, inside)
}
