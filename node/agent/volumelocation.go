package agent

import (
	"context"
	"fmt"
	"path"
	"slices"
	"strings"

	"muster/isolate/volume/lineage"
	"muster/node/agent/loop"
	"muster/node/agent/trash"
	"muster/node/agent/volume"
	"muster/node/agent/workload"
	"muster/offers/mesos"
)

// VolumeLocations returns the locations of all persistent volumes and group volumes. On error, it returns those that it
// has found.
func (a *Agent) VolumeLocations() ([]volume.Location, error) {
	groups, err := a.volumes.GroupVolumes()
	return append(a.volumes.PersistentVolumes(), groups...), err
}

// LocateVolume returns the volume that contains a location. See volume.Store.Locate.
func (a *Agent) LocateVolume(at volume.Location) (volume.Volume, error) { return a.volumes.Locate(at) }

// LocationUsers returns the containers that can access data at a location, or will when they start, sorted by ID.
func (a *Agent) LocationUsers(ctx context.Context, at volume.Location) ([]volume.User, error) {
	return loop.Query(ctx, a.loop, func(answer func([]volume.User, error)) { answer(a.locationUsers(at), nil) })
}

func (a *Agent) locationUsers(at volume.Location) []volume.User {
	if at.Group == "" {
		return a.volumeUsers([]volume.Volume{{Key: at.Role + "\x00" + at.ID}})
	}
	return a.groupVolumeUsers(at)
}

func (a *Agent) groupVolumeUsers(at volume.Location) (users []volume.User) {
	name := path.Join(path.Base(a.volumes.GroupDir(at.Group)), at.Path)
	overlaps := func(mounted string) bool { return volume.Within(name, mounted) || volume.Within(mounted, name) }
	for _, t := range a.work.Tasks {
		if t.Phase == workload.Terminated || !slices.ContainsFunc(groupMounts(t.Info().GetContainer()), overlaps) {
			continue
		}
		u := volume.User{Container: t.ContainerPath()}
		if u.Outermost, _, _ = strings.Cut(u.Container, "."); t.Phase == workload.Running {
			u.PID = t.Container.PID
		}
		users = append(users, u)
	}
	users = append(users, a.nodeStateUsers(at)...)
	slices.SortFunc(users, func(x, y volume.User) int { return strings.Compare(x.Container, y.Container) })
	return users
}

// groupMounts returns the paths that a container mounts, relative to the directory of all group volumes.
func groupMounts(c *mesos.ContainerInfo) (names []string) {
	for _, v := range c.GetVolumes() {
		if d := v.GetSource().GetDockerVolume(); d.GetDriver() == mesos.GroupVolumeDriver {
			names = append(names, d.GetName())
		}
	}
	return names
}

// WhileUnused calls change, unless a task uses one of the locations. No container with volumes starts meanwhile, so
// change must be quick.
func (a *Agent) WhileUnused(ctx context.Context, change func() error, locations ...volume.Location) error {
	select {
	case a.changingVolumes <- struct{}{}:
		defer func() { <-a.changingVolumes }()
	case <-ctx.Done():
		return context.Cause(ctx)
	}
	for _, at := range locations {
		users, err := a.LocationUsers(ctx, at)
		if err != nil {
			return err
		}
		if len(users) > 0 {
			return fmt.Errorf("%w by container %s: stop its service or job first", volume.ErrInUse, users[0].Container)
		}
	}
	return change()
}

// awaitVolumeChange waits for a WhileUnused that may have missed a new task. Later calls see the task.
func (a *Agent) awaitVolumeChange() {
	a.changingVolumes <- struct{}{}
	<-a.changingVolumes
}

// DeleteVolume calls volume.Store.Delete, unless the location is in use.
func (a *Agent) DeleteVolume(ctx context.Context, at volume.Location, expected lineage.Record) (trash.Entry, error) {
	var e trash.Entry
	err := a.WhileUnused(ctx, func() (err error) {
		e, err = a.volumes.Delete(at, expected)
		return err
	}, at)
	return e, err
}

// ReplaceGroupVolume calls volume.Store.ReplaceGroupVolume, unless the volume is in use.
func (a *Agent) ReplaceGroupVolume(
	ctx context.Context, at volume.Location, expected uint64, staged, lineage string,
) error {
	return a.WhileUnused(ctx, func() error { return a.volumes.ReplaceGroupVolume(at, expected, staged, lineage) }, at)
}

// GroupCopies returns the store of the copies of group volumes.
func (a *Agent) GroupCopies() *volume.Store { return a.volumes }
