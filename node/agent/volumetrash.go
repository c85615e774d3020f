package agent

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"muster/node/agent/limitation"
	"muster/node/agent/loop"
	"muster/node/agent/trash"
	"muster/node/agent/workload"
	"muster/offers/acl"
	"muster/offers/generation"
	"muster/offers/mesos"
)

const (
	trashAgeInterval   = 10 * time.Minute
	trashSpaceInterval = 5 * time.Second
	// kubeletReserve is just above the share of free disk space at which a Kubernetes node evicts pods.
	kubeletReserve = 0.07
)

// watchTrash expires the trash, and keeps it from filling additional disks. The work directory's reserve is left to
// limitation.Watcher, which deletes caches and old sandboxes first.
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
			if slices.Contains(watched, bin) {
				a.preventPodEvictions()
			} else if a.volumes.CanFill(bin) {
				a.keepReserve(bin)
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

// preventPodEvictions erases trash shortly before a Kubernetes node would evict pods for disk space. The evictions would
// keep the disk above the agent's own reserve, and so continue until the trash expires.
func (a *Agent) preventPodEvictions() {
	if a.hasFreeShare(a.cfg.Dir, kubeletReserve) {
		return
	}
	runsKubelet, err := loop.Query(a.ctx, a.loop, func(answer func(bool, error)) {
		answer(slices.ContainsFunc(a.work.Executors(), func(e *workload.Executor) bool {
			return !e.AgentManaged() && e.Framework.Info.GetPrincipal() == acl.BuiltInPrincipal
		}), nil)
	})
	if err == nil && runsKubelet { // the query fails only if the agent is stopping
		a.keepFreeShare(a.cfg.Dir, kubeletReserve)
	}
}

// keepReserve erases trash while the disk of dir has less free space than its reserve. It runs in a job.
func (a *Agent) keepReserve(dir string) { a.keepFreeShare(dir, *a.cfg.Disk.Reserve) }

// hasFreeShare returns true if the disk cannot be measured, so that nothing is erased.
func (a *Agent) hasFreeShare(dir string, share float64) bool {
	space, err := a.cfg.Disk.Space(dir)
	return err != nil || !space.FreeBelow(share)
}

func (a *Agent) keepFreeShare(dir string, share float64) {
	enough := func() bool { return a.hasFreeShare(dir, share) }
	if !enough() {
		a.warnTrash(a.volumes.Trash.Reclaim(dir, enough))
	}
}

// FreeTrash erases the oldest trash on the disk of dir until it has freed the given number of bytes. It erases nothing
// if the trash is too small for that.
func (a *Agent) FreeTrash(dir string, bytes int64) error {
	bins, err := a.volumes.Trash.BinsOn(dir)
	if err != nil {
		return err
	}
	entries, err := a.volumes.Trash.List(bins...)
	n := 0
	for ; bytes > 0 && n < len(entries) && err == nil; n++ {
		var size int64
		size, err = limitation.Usage(a.ctx, entries[n].Data())
		bytes -= size
	}
	if bytes > 0 || err != nil {
		return err
	}
	for _, e := range entries[:n] {
		err = errors.Join(err, a.volumes.Trash.Erase(e, "a copy or a new volume needs the space"))
	}
	return err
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
	_, err := loop.Query(ctx, a.loop, func(answer func(any, error)) {
		a.operations.Undelete(r, e, a.waitingClaims(), func(err error) {
			a.reportCapacityChange()
			answer(nil, err)
		})
	})
	return err
}
