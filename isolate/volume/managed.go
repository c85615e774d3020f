package volume

import (
	"errors"
	"fmt"
	"os"
	"path"
	"path/filepath"
	"strings"

	"muster/isolate"
	"muster/offers/mesos"
)

// managedDriver reports whether a DOCKER_VOLUME has one of the drivers that the built-in schedulers use.
func managedDriver(d *mesos.Volume_Source_DockerVolume) bool {
	return d.GetDriver() == mesos.GroupVolumeDriver || d.GetDriver() == mesos.SandboxVolumeDriver
}

// checkManaged validates a volume with a managed driver, and returns how the volume is initialized.
func checkManaged(d *mesos.Volume_Source_DockerVolume) (init isolate.VolumeInit, err error) {
	if name := d.GetName(); !filepath.IsLocal(name) || path.Clean(name) != name || name == "." {
		return "", fmt.Errorf("%q is not a valid volume name", name)
	}
	for _, p := range d.GetDriverOptions().GetParameter() {
		init = isolate.VolumeInit(p.GetValue())
		if p.GetKey() != mesos.VolumeInitOption || init != isolate.InitEmpty && init != isolate.InitFromImage {
			return "", fmt.Errorf("option %s=%s is not supported", p.GetKey(), p.GetValue())
		}
	}
	return init, nil
}

// managedVolume returns a directory in a group's storage, in a persistent volume or in the sandbox. It creates the
// directory if necessary.
func (s *Step) managedVolume(spec *isolate.Spec, d *mesos.Volume_Source_DockerVolume) (isolate.Volume, error) {
	init, err := checkManaged(d)
	if err != nil {
		return isolate.Volume{}, err
	}
	if !spec.BuiltIn { // only the built-in schedulers ensure that a task names its own group
		return isolate.Volume{}, fmt.Errorf("driver %q is reserved for services and jobs", d.GetDriver())
	}
	base, below := spec.Sandbox, d.GetName()
	if d.GetDriver() == mesos.GroupVolumeDriver {
		if s.groups == "" {
			return isolate.Volume{}, errors.New("this node has no directory for group volumes")
		}
		group, rest, _ := strings.Cut(below, "/")
		base, below = filepath.Join(s.groups, group), path.Clean(rest)
		if err := os.MkdirAll(base, 0o700); err != nil {
			return isolate.Volume{}, err
		}
	} else {
		// A persistent volume is mounted on the sandbox only inside the container, so use the volume's own directory.
		for _, v := range spec.Volumes {
			if !path.IsAbs(v.Target) && isWithin(d.GetName(), v.Target) {
				base, below = v.Source, path.Join(".", d.GetName()[len(v.Target):])
			}
		}
	}
	open := os.OpenRoot
	if base == spec.Sandbox {
		open = spec.OpenSandbox
	}
	root, err := open(base)
	if err != nil {
		return isolate.Volume{}, err
	}
	defer root.Close()
	// A file inside a group volume can be mounted. A file in place of a volume marks that the volume has moved.
	inside := d.GetDriver() == mesos.GroupVolumeDriver && strings.Contains(strings.TrimPrefix(below, "compose/"), "/")
	if info, err := root.Lstat(below); inside && err == nil && info.Mode().IsRegular() {
		init = ""
	} else if err := root.MkdirAll(below, 0o755); err != nil {
		return isolate.Volume{}, err
	}
	return isolate.Volume{Source: filepath.Join(base, below), Within: base, Init: init}, nil
}
