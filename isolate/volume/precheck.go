package volume

import (
	"errors"
	"fmt"
	"path"
	"path/filepath"

	"muster/isolate"
	"muster/offers/mesos"
)

// Precheck returns an error if every node would reject a container's volumes, regardless of the node's settings. It
// does no I/O.
func Precheck(c *mesos.ContainerInfo) error {
	mounted, err := dockerTmpfs(c.GetDocker(), false)
	if err != nil {
		return err
	}
	if _, err := requestedTimezoneFiles(c.GetDocker()); err != nil {
		return err
	}
	for _, v := range c.GetVolumes() {
		if v.GetSource().GetSandboxPath() != nil { // the agent mounts a pod's own volumes without this step
			continue
		}
		to, err := CleanTarget(v.GetContainerPath())
		if err == nil {
			err = errors.Join(checkTargetUnused(to, mounted), precheckSource(v))
		}
		if err != nil {
			return fmt.Errorf("volume at %q: %w", v.GetContainerPath(), err)
		}
		mounted = append(mounted, isolate.Volume{Target: to})
	}
	return nil
}

func precheckSource(v *mesos.Volume) error {
	if p := v.GetHostPath(); p != "" && !path.IsAbs(p) {
		if !filepath.IsLocal(p) || !path.IsAbs(v.GetContainerPath()) {
			return fmt.Errorf("the relative host path %q must stay in the sandbox and needs an absolute container path", p)
		}
	}
	d := v.GetSource().GetDockerVolume()
	if d == nil {
		return nil
	}
	if managedDriver(d) {
		_, err := checkManaged(d)
		return err
	}
	options, err := tmpfsOptions(d)
	switch {
	case err != nil:
		return err
	case options != nil:
		_, err = Tmpfs(*options)
		return err
	case path.IsAbs(d.GetName()):
		return nil
	}
	return checkVolumeName(d.GetName())
}
