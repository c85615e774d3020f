package volumes

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"slices"

	"muster/isolate/lib/beneath"
	"muster/node/agent/volume"
	"muster/node/volumes/wire"
	"muster/offers/extension/claimvolume"
)

// GroupAgent is the agent that owns the group volumes.
type GroupAgent interface {
	LocateVolume(volume.Location) (volume.Volume, error)
	LocationUsers(context.Context, volume.Location) ([]volume.User, error)
	// WhileUnused calls change unless a task uses one of the locations. No container with volumes starts during the call.
	WhileUnused(ctx context.Context, change func() error, locations ...volume.Location) error
	// ReplaceGroupVolume moves an unused volume to the trash, and puts the directory staged in its place.
	ReplaceGroupVolume(ctx context.Context, at volume.Location, expected uint64, staged, lineage string) error
	GroupCopies() *volume.Store
}

func (c *call) groupLocation() volume.Location {
	return volume.Location{Group: c.Group.Group, Path: c.Group.Name}
}

// serveGroup backs up or restores a group volume.
func (s *Server) serveGroup(ctx context.Context, c *call) (result wire.Result, err error) {
	if name, inside := volume.SplitGroupPath(c.Group.Name); inside != "" || name == "compose" {
		return result, permanent(fmt.Errorf("%.100q is not a whole group volume: see `muster volume list`", c.Group.Name))
	}
	if claimvolume.Is(c.Group.Group, c.Group.Name) {
		return result, permanent(fmt.Errorf("%s is the volume of a Kubernetes claim: name it without --group", c.Group.Name))
	}
	v, err := s.locateExpected(c)
	if err != nil {
		return result, err
	}
	// Temporary copies go next to the groups' directories, where no task can see them.
	c.volumes = []volume.Volume{{Key: v.Key, Disk: s.cfg.GroupDir, Size: volume.MaxGroupSize, History: v.History}}
	c.Volumes = []wire.Volume{{ID: c.Service, Path: c.Group.Name}}
	switch {
	case c.Operation == wire.Restore, c.Operation == wire.Merge && v.Dir != "":
		return s.restoreGroup(ctx, c)
	case c.Operation != wire.Backup && c.Operation != wire.Merge:
		return result, permanent(fmt.Errorf("operation %q does not apply to a group volume", c.Operation))
	case v.Dir == "":
		return result, permanent(fmt.Errorf("group %s has no volume %q on this node", c.Group.Group, c.Group.Name))
	}
	handle, err := beneath.Open(v.Disk, v.Dir) // a task can replace the volume with a symbolic link
	if err != nil {
		return result, err
	}
	defer handle.Close()
	root, err := openDirectory(beneath.Name(handle))
	if err != nil {
		return result, err
	}
	defer root.Close()
	c.roots = []*os.File{root}
	return s.serveBackup(ctx, c)
}

// locateExpected returns a call's group volume if it has exactly the expected history. A volume that does not exist is
// the zero value.
func (s *Server) locateExpected(c *call) (volume.Volume, error) {
	v, err := s.cfg.Groups.LocateVolume(c.groupLocation())
	if err != nil && !errors.Is(err, volume.ErrUnknown) {
		return v, permanent(err)
	}
	if h, want := v.History, c.Group; h.Generation != want.Generation || h.Lineage != want.Lineage {
		return v, outdated(fmt.Errorf("%w: %s has lineage %q and generation %d, not %.40q and %d: see `muster volume list`",
			volume.ErrChanged, want.Name, h.Lineage, h.Generation, want.Lineage, want.Generation))
	}
	return v, nil
}

// restoreGroup extracts an archive into a temporary directory, which then replaces the volume or is merged into it.
func (s *Server) restoreGroup(ctx context.Context, c *call) (result wire.Result, err error) {
	at := c.groupLocation()
	if c.Operation == wire.Restore { // fail before the transfer
		if err := s.cfg.Groups.WhileUnused(ctx, func() error { return nil }, at); err != nil {
			return result, err
		}
	}
	staging := &snapshot{}
	defer func() {
		if err := s.discard(staging); err != nil {
			s.cfg.Log.Error("failed to clean up after a restore", "group", at.Group, "volume", at.Path, "err", err)
		}
	}()
	if err := s.createDirectories(c, staging); err != nil {
		return result, err
	}
	c.roots = staging.roots
	var lineage string
	if result, err = s.fill(ctx, c, func(all []string) error { lineage = all[0]; return nil }); err != nil {
		return result, err
	}
	result.Lineage = lineage
	v, err := s.locateExpected(c)
	if err != nil || ctx.Err() != nil {
		return result, cmp.Or(err, context.Cause(ctx))
	}
	if c.Operation == wire.Merge {
		return s.mergeGroup(ctx, c, v, staging.record.Directories[0])
	}
	return result, s.cfg.Groups.ReplaceGroupVolume(ctx, at, c.Group.Generation, staging.record.Directories[0], lineage)
}

// usersOf returns the containers that have a call's volumes.
func (s *Server) usersOf(ctx context.Context, c *call) ([]volume.User, error) {
	if c.Group != nil {
		return s.cfg.Groups.LocationUsers(ctx, c.groupLocation())
	}
	return s.cfg.Agent.VolumeUsers(ctx, c.Term, c.volumes)
}

// guardFreeze runs the last pass of a snapshot. The users of a group volume can have other volumes too, so no other
// backup may thaw them. Nor may a container start, because a short job could write and exit unnoticed.
func (s *Server) guardFreeze(ctx context.Context, c *call, pass func() error) error {
	if c.Group == nil && !slices.ContainsFunc(c.volumes, volume.Volume.IsGroupCopy) {
		s.freezing.RLock()
		defer s.freezing.RUnlock()
		return pass()
	}
	s.freezing.Lock()
	defer s.freezing.Unlock()
	return s.cfg.Groups.WhileUnused(ctx, pass)
}
