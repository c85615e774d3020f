package volumes

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"

	"muster/isolate/lib/beneath"
	"muster/isolate/volume/lineage"
	"muster/node/agent/volume"
	"muster/node/volumes/wire"
	"muster/offers/extension/generation"
)

// serveArrange puts a copy of a group volume in its place. The generations order such requests, so a delayed one
// changes nothing.
func (s *Server) serveArrange(ctx context.Context, c *call) (result wire.Result, err error) {
	if c.Arrangement != nil && c.Arrangement.Action == wire.ListShelved {
		return s.serveCopyList(ctx, c)
	}
	if len(c.Volumes) != 1 || c.Volumes[0].Role != "" || c.Arrangement == nil {
		return result, permanent(errors.New("the request names no copy of a group volume"))
	}
	id, store := c.Volumes[0].ID, s.cfg.Groups.GroupCopies()
	guard := func(change func() error, at volume.Location) error { return s.cfg.Groups.WhileUnused(ctx, change, at) }
	var h lineage.Record
	switch c.Arrangement.Action {
	case wire.Adopt:
		h, err = store.AdoptGroupVolume(id, c.Arrangement.Used)
	case wire.Install:
		h, err = store.InstallGroupCopy(id, c.Generation, guard)
	case wire.Create:
		if !c.Arrangement.Used {
			err = store.CreateGroupCopy(id)
		} else if err = store.RecallGroupCopy(id); err == nil {
			result.Shelved, err = s.listShelved(id)
		}
	case wire.Shelve:
		h, err = store.ShelveGroupCopy(id, c.Generation, guard)
	case wire.Discard:
		if h, err = store.ShelveGroupCopy(id, c.Generation, guard); err == nil && h.Generation <= c.Generation {
			err = store.DiscardGroupCopy(id, c.Generation)
		}
	default:
		err = permanent(fmt.Errorf("unknown action %.40q", c.Arrangement.Action))
	}
	switch {
	case errors.Is(err, volume.ErrReplaced):
		err = &wire.Error{Message: err.Error(), Replaced: true}
	case errors.Is(err, generation.ErrOutdated):
		err = outdated(err)
	case errors.Is(err, volume.ErrUnreserved):
		err = &wire.Error{Message: err.Error(), Unreserved: true}
	case errors.Is(err, volume.ErrInUse):
		err = &wire.Error{Message: err.Error(), InUse: true}
	case errors.Is(err, volume.ErrUnknown),
		errors.Is(err, volume.ErrIncomplete) && c.Arrangement.Action == wire.Create: // it stays in the trash
		err = &wire.Error{Message: err.Error(), Missing: true}
	}
	result.Generation = h.Generation
	return result, err
}

// maxListedCopies keeps the list for a leader of 0.7.0 within the size of a frame.
const maxListedCopies = 500

func (s *Server) serveCopyList(ctx context.Context, c *call) (wire.Result, error) {
	listed, err := s.listCopies(ctx)
	if err != nil {
		return wire.Result{}, err
	}
	if c.Arrangement.Streamed {
		return wire.Result{}, json.NewEncoder(c.out).Encode(listed)
	}
	return wire.Result{Shelved: listed[:min(len(listed), maxListedCopies)]}, nil
}

// listCopies describes the installed copies, the shelved ones, and then the directories that are no copies yet.
func (s *Server) listCopies(ctx context.Context) ([]wire.ShelvedCopy, error) {
	listed, unnamed, err := s.listInstalled(ctx)
	if err != nil {
		return nil, err
	}
	claims, err := s.listInstalledClaims(ctx)
	if err != nil {
		return nil, err
	}
	shelved, err := s.listShelved("")
	return slices.Concat(listed, claims, shelved, unnamed), err
}

func (s *Server) listInstalled(ctx context.Context) (listed, unnamed []wire.ShelvedCopy, _ error) {
	store := s.cfg.Groups.GroupCopies()
	locations, err := store.GroupVolumes()
	if err != nil {
		return nil, nil, err
	}
	for _, at := range locations {
		v, err := s.cfg.Groups.LocateVolume(at)
		if err != nil { // one group's directory must not hide the copies of the others
			s.cfg.Log.Warn("failed to read the history of a group volume", "group", at.Group, "volume", at.Path, "err", err)
			continue
		}
		if v.CopyID == "" {
			v.Installed = at
			if !isEmptyVolume(v) && !store.IsEmptyPlaceholder(at) {
				unnamed = append(unnamed, wire.ShelvedCopy{
					ID: store.CopyPrefix(at), Generation: v.History.Generation, Installed: true,
				})
			}
			continue
		}

		users, err := s.cfg.Groups.LocationUsers(ctx, at)
		if err != nil {
			return nil, nil, err
		}
		listed = append(listed, wire.ShelvedCopy{
			ID: v.CopyID, Generation: v.History.Generation, Lineage: v.History.Lineage, Installed: true,
			InUse: len(users) > 0,
		})
	}
	return listed, unnamed, nil
}

func (s *Server) listInstalledClaims(ctx context.Context) (listed []wire.ShelvedCopy, _ error) {
	for _, v := range s.cfg.Groups.GroupCopies().InstalledClaims() {
		users, err := s.cfg.Groups.LocationUsers(ctx, v.Location())
		if err != nil {
			return nil, err
		}
		listed = append(listed, wire.ShelvedCopy{
			ID: v.History.ID, Generation: v.History.Generation, Lineage: v.History.Lineage, Installed: true,
			InUse: len(users) > 0,
		})
	}
	return listed, nil
}

// isEmptyVolume reports whether a volume is known to have no files.
func isEmptyVolume(v volume.Volume) bool {
	dir, err := openVolume(v)
	if err != nil {
		return false
	}
	defer dir.Close()
	_, err = dir.Readdirnames(1)
	return errors.Is(err, io.EOF)
}

// listShelved describes the shelved copy with an ID, or all of them for "".
func (s *Server) listShelved(id string) (listed []wire.ShelvedCopy, _ error) {
	all, err := s.cfg.Groups.GroupCopies().ShelvedGroupCopies()
	for _, v := range all {
		if id != "" && v.History.ID != id {
			continue
		}
		c := wire.ShelvedCopy{ID: v.History.ID, Generation: v.History.Generation}
		if state, err := volume.ReadCopy(v.Dir); err == nil && state.Complete() && c.Generation == 0 {
			c.Time, c.Lineage = state.Time, v.History.Lineage
		}
		listed = append(listed, c)
	}
	return listed, err
}

// openVolume opens a volume's directory. A task can replace a group volume with a symbolic link, which is not followed.
func openVolume(v volume.Volume) (*os.File, error) {
	if v.Installed.Group == "" {
		return openDirectory(v.Dir)
	}
	handle, err := beneath.Open(v.Disk, v.Dir)
	if err != nil {
		return nil, err
	}
	defer handle.Close()
	return openDirectory(beneath.Name(handle))
}

// advanceUnused raises the generation of an idle volume. The jobs' scheduler may have launched a task on a group volume
// since it was found idle. That task either fails this call, or finds the new generation.
func (s *Server) advanceUnused(ctx context.Context, v volume.Volume, to uint64) error {
	advance := func() error { return s.cfg.Agent.AdvanceVolume(v, to) }
	if v.Installed == (volume.Location{}) {
		return advance()
	}
	return s.cfg.Groups.WhileUnused(ctx, advance, v.Installed)
}
