package agent

import (
	"errors"
	"math"
	"slices"
	"time"

	"golang.org/x/sys/unix"

	"muster/node/agent/diskspace"
	"muster/node/agent/limitation"
	"muster/node/agent/loop"
	"muster/node/agent/trash"
	"muster/node/agent/workload"
	"muster/offers/acl"
)

// FreeSpace deletes data in the order of diskspace.Level until no space is missing, and reports whether it got there.
// It blocks, so it must not be called on the event loop.
func (a *Agent) FreeSpace(r diskspace.Request) (freed bool, err error) {
	// The first success is final. Otherwise a concurrent writer would cost the data of a higher level while a lower one
	// still has some.
	enough := func() bool {
		freed = freed || r.Missing() <= 0
		return freed
	}
	if enough() {
		return true, nil
	}
	if !r.BestEffort {
		if possible, err := a.canFree(r); !possible {
			return false, err
		}
	}
	caches := a.cachesOn(r.Dir)
	for _, c := range caches {
		if !enough() {
			err = errors.Join(err, c.Evict(a.ctx, enough))
		}
	}
	if r.UpTo >= diskspace.Sandboxes && !enough() && sameDisk(r.Dir, a.cfg.Dir) {
		err = errors.Join(err, a.collector.FreeSpace(a.ctx, enough))
	}
	if r.UpTo >= diskspace.Trash && !enough() {
		err = errors.Join(err, a.eraseTrashFor(r, enough))
	}
	for _, c := range caches {
		if r.UpTo >= diskspace.RetainedImages && c.EvictRetained != nil && !enough() {
			err = errors.Join(err, c.EvictRetained(a.ctx, enough))
		}
	}
	return enough(), err
}

// canFree reports whether the levels that a request may delete hold the missing space.
func (a *Agent) canFree(r diskspace.Request) (bool, error) {
	missing := r.Missing() - a.CachedBytes(r.Dir)
	if missing > 0 && r.UpTo >= diskspace.Sandboxes && sameDisk(r.Dir, a.cfg.Dir) {
		size, err := a.collector.UnusedBytes(a.ctx, missing)
		if err != nil {
			return false, err
		}
		missing -= size
	}
	if missing > 0 && r.UpTo >= diskspace.Trash {
		entries, err := a.oldestTrash(r.Dir, missing)
		return len(entries) > 0, err
	}
	return missing <= 0, nil
}

// eraseTrashFor chooses the entries by their sizes if it can, because some file systems report freed space late.
func (a *Agent) eraseTrashFor(r diskspace.Request, enough func() bool) error {
	if r.BestEffort {
		return a.volumes.Trash.Reclaim(r.Dir, enough)
	}
	entries, err := a.oldestTrash(r.Dir, r.Missing())
	for _, e := range entries {
		err = errors.Join(err, a.volumes.Trash.Erase(e, "a copy or a new volume needs the space"))
	}
	return err
}

// oldestTrash returns the oldest entries on the disk of dir that together hold the given number of bytes, or none if
// the trash is too small.
func (a *Agent) oldestTrash(dir string, bytes int64) ([]trash.Entry, error) {
	bins, err := a.volumes.Trash.BinsOn(dir)
	if err != nil {
		return nil, err
	}
	entries, err := a.volumes.Trash.List(bins...)
	n := 0
	for ; bytes > 0 && n < len(entries) && err == nil; n++ {
		var size int64
		size, err = limitation.Usage(a.ctx, entries[n].Data())
		bytes -= size
	}
	if bytes > 0 || err != nil {
		return nil, err
	}
	return entries[:n], nil
}

// CachedBytes returns the size of the unused images and fetched files on the disk of dir. They count as free space.
func (a *Agent) CachedBytes(dir string) (bytes int64) {
	for _, c := range a.cachesOn(dir) {
		bytes += c.UnusedBytes()
	}
	return bytes
}

func (a *Agent) cachesOn(dir string) []diskspace.Cache {
	elsewhere := func(c diskspace.Cache) bool { return !sameDisk(c.Dir, dir) }
	return slices.DeleteFunc(slices.Clone(a.cfg.Disk.Caches), elsewhere)
}

func sameDisk(a, b string) bool {
	var first, second unix.Stat_t
	return unix.Stat(a, &first) == nil && unix.Stat(b, &second) == nil && first.Dev == second.Dev
}

// usedFraction returns the fraction of dir's disk that is neither free nor held by caches.
func (a *Agent) usedFraction(dir string) (float64, error) {
	space, err := a.cfg.Disk.Space(dir)
	if err != nil || space.Size == 0 {
		return 0, err
	}
	return max(0, 1-float64(space.Free+a.CachedBytes(dir))/float64(space.Size)), nil
}

// MaxSandboxAge returns the age at which sandboxes are deleted, given the current disk usage.
func (a *Agent) MaxSandboxAge() (time.Duration, error) { return a.collector.MaxAge() }

// freeSpaceOrWarn is FreeSpace for callers that continue after an error.
func (a *Agent) freeSpaceOrWarn(r diskspace.Request) bool {
	freed, err := a.FreeSpace(r)
	if err != nil && a.ctx.Err() == nil {
		a.log.Warn("failed to free disk space", "directory", r.Dir, "err", err)
	}
	return freed
}

// EvictCachesFor evicts caches until the disk of dir can take the given number of bytes, or nothing is cached.
func (a *Agent) EvictCachesFor(dir string, bytes int64) {
	missing := a.missingBytes(dir, *a.cfg.Disk.Reserve, bytes)
	a.freeSpaceOrWarn(diskspace.Request{Dir: dir, UpTo: diskspace.Caches, BestEffort: true, Missing: missing})
}

// keepFree frees space until the given fraction of dir's disk is free, and reports whether it got there.
func (a *Agent) keepFree(dir string, fraction float64, upTo diskspace.Level) bool {
	missing := a.missingBytes(dir, fraction, 0)
	return a.freeSpaceOrWarn(diskspace.Request{Dir: dir, UpTo: upTo, BestEffort: true, Missing: missing})
}

// missingBytes returns a Request.Missing for a fraction of the disk plus a number of bytes.
func (a *Agent) missingBytes(dir string, fraction float64, bytes int64) func() int64 {
	return func() int64 {
		space, err := a.cfg.Disk.Space(dir)
		if err != nil { // a failed disk is reported by the journal or the volume checks
			return 0
		}
		return space.Missing(fraction) + bytes
	}
}

// kubeletReserve is just above the fraction of free disk space at which a Kubernetes node evicts pods.
const kubeletReserve = 0.07

// preventPodEvictions frees space shortly before a Kubernetes node would evict pods for it. The evictions would keep
// the disk above the agent's own reserve, and so continue although the disk holds data that can be deleted.
func (a *Agent) preventPodEvictions() {
	if a.missingBytes(a.cfg.Dir, kubeletReserve, 0)() <= 0 {
		return
	}
	runsKubelet, err := loop.Query(a.ctx, a.loop, func(answer func(bool, error)) {
		answer(slices.ContainsFunc(a.work.Executors(), func(e *workload.Executor) bool {
			return !e.AgentManaged() && e.Framework.Info.GetPrincipal() == acl.BuiltInPrincipal
		}), nil)
	})
	if err == nil && runsKubelet { // the query fails only if the agent is stopping
		a.keepFree(a.cfg.Dir, kubeletReserve, diskspace.Trash)
	}
}

// maxStartRetries limits the retries for an image whose size turns out to be larger each time.
const maxStartRetries = 4

// freeSpaceForStart handles a container start that has found the disk full. It evicts all caches, and deletes sandboxes
// only if that does not help.
func (a *Agent) freeSpaceForStart(retry func() error) {
	all := diskspace.Request{Dir: a.cfg.Dir, BestEffort: true, Missing: func() int64 { return math.MaxInt64 }}
	a.freeSpaceOrWarn(all)
	for range maxStartRetries {
		cause := retry()
		if !errors.Is(cause, unix.ENOSPC) {
			return
		}
		shortage, known := errors.AsType[spaceShortage](cause)
		if !known || shortage.MissingBytes() <= 0 {
			all.UpTo = diskspace.Sandboxes
			a.freeSpaceOrWarn(all)
			a.keepFree(a.cfg.Dir, *a.cfg.Disk.Reserve, diskspace.Trash)
			_ = retry() // the supervisor reports the result
			return
		}
		if !a.freeSandboxBytes(shortage.MissingBytes()) {
			return
		}
	}
	_ = retry() // likewise
}

// spaceShortage is an error that knows how much space is missing at least.
type spaceShortage interface {
	error
	MissingBytes() int64
}

// freeSandboxBytes frees the given number of bytes on the work directory's disk, or nothing if the sandboxes hold less.
func (a *Agent) freeSandboxBytes(bytes int64) bool {
	untilFull := a.missingBytes(a.cfg.Dir, 0, 0)
	before := untilFull()
	missing := func() int64 { return untilFull() - before + bytes }
	return a.freeSpaceOrWarn(diskspace.Request{Dir: a.cfg.Dir, UpTo: diskspace.Sandboxes, Missing: missing})
}
