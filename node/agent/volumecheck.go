package agent

import (
	"path"
	"slices"
	"strings"
	"time"

	"muster/node/agent/checkpoint"
	"muster/node/agent/volume"
	"muster/node/agent/workload"
	"muster/offers/acl"
	"muster/offers/extension/generation"
	"muster/offers/mesos"
	"muster/offers/resource"
)

// volumeCheckInterval is how often disks and volumes are verified for the metrics. Starting a container does not depend
// on this periodic check, because the container's volumes are verified at every start.
const volumeCheckInterval = time.Minute

// openVolumes opens the volume store. The argument own holds the agent's configured resources.
func (a *Agent) openVolumes(own resource.Set, saved *checkpoint.State) (*volume.Store, error) {
	resources := slices.Clone(saved.Converted)
	for _, o := range saved.Operations {
		// Include the volumes of an interrupted DESTROY, which is resumed.
		if !o.GetLatestStatus().GetState().Terminal() {
			resources = append(resources, o.GetInfo().GetDestroy().GetVolumes()...)
		}
	}
	cfg := volume.Config{WorkDir: a.cfg.Dir, GroupDir: a.cfg.GroupVolumes, Node: a.cfg.Name, Resources: own, Log: a.log}
	cfg.OnCreate, cfg.Suspended = a.freeTrashForVolume, a.cfg.Suspended
	cfg.ApplyQuota = a.ApplyVolumeQuota
	for _, r := range resources {
		if r.GetDisk().GetPersistence() != nil {
			cfg.Volumes = append(cfg.Volumes, volume.FromResource(a.cfg.Dir, r))
		}
	}
	return volume.Open(cfg)
}

// watchVolumes starts the periodic check as soon as the agent has a volume or a separate disk.
func (a *Agent) watchVolumes() {
	if a.watchingVolumes || a.volumes.Empty() {
		return
	}
	a.watchingVolumes = true
	a.loop.Spawn(func() {
		ticker := time.NewTicker(volumeCheckInterval)
		defer ticker.Stop()
		for {
			a.volumes.Check()
			select {
			case <-a.ctx.Done():
				return
			case <-ticker.C:
			}
		}
	})
}

// VolumeProblems returns the persistent volumes and disks whose last check failed.
func (a *Agent) VolumeProblems() []volume.Problem { return a.volumes.Problems() }

// CheckVolumes verifies all persistent volumes and disks now, and returns those that cannot be used.
func (a *Agent) CheckVolumes() []volume.Problem { return a.volumes.Check() }

// AcceptVolume records the directory that is now at the path of a volume or disk as the correct directory. See
// volume.Store.Accept.
func (a *Agent) AcceptVolume(name string) (dir string, err error) {
	if dir, err = a.volumes.Accept(name); err != nil {
		return "", err
	}
	a.log.Warn("operator accepted the current directory of a volume or disk", "name", name, "dir", dir)
	a.volumes.Check()
	return dir, nil
}

// useVolumes returns the function that a job calls before tasks get their volumes, or their executor's. It fails if a
// volume is not the one that its task expects. See package generation.
func (a *Agent) useVolumes(tasks ...*workload.Task) func() error {
	var steps []func() error
	for _, t := range tasks {
		info, all := t.Info(), slices.Concat(t.Claim.Volumes, t.Executor.Claim.Volumes)
		if len(all) > 0 && t.Claim.Acquired() {
			customExecutor := !t.Executor.AgentManaged()
			steps = append(steps, func() error { return a.usePersistentVolumes(info, all, customExecutor) })
		}
		if t.Framework.Info.GetPrincipal() != acl.BuiltInPrincipal {
			continue
		}
		for _, mount := range groupMounts(info.GetContainer()) {
			_, name, _ := strings.Cut(mount, "/")
			if generation.ExpectsCopy(info, path.Clean(name)) {
				steps = append(steps, func() error { return a.volumes.RequireGroupCopy(mount) })
			}

			used := generation.ExpectsGroupVolume(info, path.Clean(name))
			if t.Framework.Info.GetName() == "metronome" || !mountsWritable(info.GetContainer(), mount) {
				steps = append(steps, func() error { return a.volumes.VisitGroupVolume(mount) })
			} else {
				steps = append(steps, func() error { return a.volumes.UseGroupVolume(mount, used) })
			}
		}
	}
	return func() error {
		for _, step := range steps {
			if err := step(); err != nil {
				return err
			}
		}
		return nil
	}
}

func mountsWritable(c *mesos.ContainerInfo, mount string) bool {
	return slices.ContainsFunc(c.GetVolumes(), func(v *mesos.Volume) bool {
		return v.GetSource().GetDockerVolume().GetName() == mount && v.GetMode() != mesos.Volume_RO
	})
}

func (a *Agent) usePersistentVolumes(task *mesos.TaskInfo, volumes []volume.Volume, customExecutor bool) error {
	if slices.ContainsFunc(volumes, volume.Volume.IsClaim) { // its directory can be exchanged
		a.awaitVolumeChange()
	}
	expected, err := generation.OfTask(task)
	if err == nil {
		err = a.volumes.AdvanceForTask(volumes, expected)
	}
	if err == nil && customExecutor { // the agent does not see its processes fail
		for _, v := range volumes {
			a.freeTrashForVolume(v)
		}
	}
	return err
}
