package agent

import (
	"slices"
	"time"

	"muster/node/agent/checkpoint"
	"muster/node/agent/volume"
	"muster/offers/resource"
)

// volumeCheckInterval is how often disks and volumes are verified for the metrics. A container's start does not rely
// on this check: it verifies the container's volumes itself.
const volumeCheckInterval = time.Minute

// openVolumes opens the volume store. own are the configured resources.
func (a *Agent) openVolumes(own resource.Set, saved *checkpoint.State) (*volume.Store, error) {
	resources := slices.Clone(saved.Converted)
	for _, o := range saved.Operations {
		if !o.GetLatestStatus().GetState().Terminal() { // an interrupted DESTROY resumes, and verifies its volumes
			resources = append(resources, o.GetInfo().GetDestroy().GetVolumes()...)
		}
	}
	cfg := volume.Config{Work: a.cfg.Dir, Node: a.cfg.Name, Resources: own, Log: a.log}
	for _, r := range resources {
		if r.GetDisk().GetPersistence() != nil {
			cfg.Volumes = append(cfg.Volumes, volume.Of(a.cfg.Dir, r))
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

// CheckVolumes verifies all persistent volumes and disks now, and returns those that cannot be used.
func (a *Agent) CheckVolumes() []volume.Problem { return a.volumes.Check() }

// AcceptVolume declares that the present directory of a volume or disk is the right one. See volume.Store.Accept.
func (a *Agent) AcceptVolume(name string) (dir string, err error) {
	if dir, err = a.volumes.Accept(name); err != nil {
		return "", err
	}
	a.log.Warn("operator accepted the current directory of a volume or disk", "name", name, "dir", dir)
	a.volumes.Check()
	return dir, nil
}
