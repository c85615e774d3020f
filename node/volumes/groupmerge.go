package volumes

import (
	"context"
	"errors"
	"os"
	"path"
	"time"

	"muster/isolate/lib/beneath"
	"muster/node/agent/volume"
	"muster/node/volumes/merge"
	"muster/node/volumes/tree"
	"muster/node/volumes/wire"
)

const maxReportedConflicts = 10

// mergeGroup applies the edits that have been extracted into the directory staged. Tasks that mount only other parts of
// the volume may keep running.
func (s *Server) mergeGroup(ctx context.Context, c *call, v volume.Volume, staged string) (r wire.Result, err error) {
	from, err := os.OpenRoot(staged)
	if err != nil {
		return r, err
	}
	defer from.Close()
	to, err := beneath.OpenRoot(v.Disk, v.Dir)
	if err != nil {
		return r, err
	}
	defer to.Close()
	edits, err := merge.Read(from, to)
	if err != nil {
		return r, permanent(err)
	}
	if edits.HasFiles {
		r.Conflicts, err = s.applyEdits(ctx, c, edits)
	} else {
		r.Conflicts, err = edits.Conflicts(ctx)
	}
	r.Conflicts = r.Conflicts[:min(len(r.Conflicts), maxReportedConflicts)]
	r.MergeDeletes = true
	return r, err
}

func (s *Server) applyEdits(ctx context.Context, c *call, edits *merge.Edits) (conflicts []string, err error) {
	var changed []volume.Location
	for _, change := range edits.Changes {
		changed = append(changed, volume.Location{Group: c.Group.Group, Path: path.Join(c.Group.Name, change.Path)})
	}
	err = s.cfg.Groups.WhileUnused(ctx, func() (err error) {
		if _, err = s.locateExpected(c); err == nil {
			conflicts, err = edits.Apply(ctx, time.Now())
		}
		return err
	}, changed...)
	if errors.Is(err, volume.ErrInUse) {
		return nil, &wire.Error{Message: err.Error(), InUse: true}
	}
	return conflicts, errors.Join(err, tree.Writer{Root: c.roots[0]}.SyncAll())
}
