package agent

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"muster/node/agent/diskspace"
	"muster/node/agent/loop"
	"muster/node/agent/operations"
	"muster/node/agent/trash"
	"muster/offers/extension/generation"
	"muster/offers/mesos"
)

const (
	trashAgeInterval   = 10 * time.Minute
	trashSpaceInterval = 5 * time.Second

	// An undelete waits for the node's operations on other volumes.
	undeleteWait     = 10 * time.Second
	undeleteInterval = 100 * time.Millisecond
)

// watchTrash expires the trash, and keeps it from filling additional disks. The work directory's reserve is left to
// limitation.Watcher.
func (a *Agent) watchTrash() {
	t := a.volumes.Trash
	aging := time.NewTicker(trashAgeInterval)
	defer aging.Stop()
	a.warnTrash(t.AdvanceAges(0, a.volumes.TrashDirs()...))
	for {
		var recheck <-chan time.Time
		watched, err := t.BinsOn(a.cfg.Dir)
		a.warnTrash(err)
		for _, bin := range t.OccupiedBins() {
			if !slices.Contains(watched, bin) && a.volumes.CanFill(bin) {
				a.keepFree(bin, *a.cfg.Disk.Reserve, diskspace.Trash)
			}
			recheck = time.After(trashSpaceInterval)
		}
		select {
		case <-a.ctx.Done():
			return
		case <-aging.C:
			a.warnTrash(t.AdvanceAges(trashAgeInterval, a.volumes.TrashDirs()...))
		case <-t.EntriesAdded():
		case <-recheck:
		}
	}
}

func (a *Agent) warnTrash(err error) {
	if err != nil {
		a.log.Warn("failed to clean up the trash; will retry", "err", err)
	}
}

// Trash returns the entries in the trash, oldest first. On error, it returns those that it could read.
func (a *Agent) Trash() ([]trash.Entry, error) { return a.volumes.Trash.List(a.volumes.TrashDirs()...) }

// EraseTrash deletes an entry permanently.
func (a *Agent) EraseTrash(e trash.Entry) error {
	return a.volumes.Trash.Erase(e, "a user requested it")
}

// TrashedResource returns the persistent volume that an entry's data belonged to, or nil.
func TrashedResource(e trash.Entry) *mesos.Resource {
	r := &mesos.Resource{}
	if proto.Unmarshal(e.Resource, r) != nil || r.GetDisk().GetPersistence() == nil {
		return nil
	}
	return generation.ForUndelete(r)
}

// Undelete moves an entry back to where it was deleted from. It never replaces other data.
func (a *Agent) Undelete(ctx context.Context, e trash.Entry) error {
	if e.Path != "" {
		return a.WhileUnused(ctx, func() error { return a.volumes.UndeleteDirectory(e) }, e.Location)
	}
	r := TrashedResource(e)
	if r == nil {
		return fmt.Errorf("the entry's record is damaged: copy the data from %s", e.Data())
	}
	if v, err := a.volumes.Locate(e.Location); err == nil && e.Restoring && v.History.Lineage == e.History.Lineage {
		return a.volumes.FinishUndelete(v, e)
	}

	err := a.tryUndelete(ctx, r, e)
	for start := time.Now(); errors.Is(err, operations.ErrBusy) && time.Since(start) < undeleteWait; {
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(undeleteInterval):
			err = a.tryUndelete(ctx, r, e)
		}
	}
	return err
}

func (a *Agent) tryUndelete(ctx context.Context, r *mesos.Resource, e trash.Entry) error {
	_, err := loop.Query(ctx, a.loop, func(answer func(any, error)) {
		a.operations.Undelete(r, e, a.waitingClaims(), func(err error) {
			a.reportCapacityChange()
			answer(nil, err)
		})
	})
	return err
}
