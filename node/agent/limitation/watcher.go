package limitation

import (
	"errors"
	"io/fs"
	"log/slog"
	"os"
	"slices"
	"sync/atomic"
	"time"

	"google.golang.org/protobuf/proto"

	"muster/node/agent/diskspace"
	"muster/node/agent/loop"
	"muster/offers/mesos"
	"muster/offers/resource"
)

// Containers gives the Watcher access to the agent's containers. All methods except KeepReserve are called on the
// agent's event loop.
type Containers interface {
	DiskAllocations() []*DiskAllocation                            // disk allocations of all running containers
	InHostNetwork() map[string]string                              // cgroup v2 directories of running containers, by ID
	Ports(container string) (allocated []resource.Range, has bool) // the second result is false if the container is gone
	Terminate(x Violation)
	KeepReserve(upTo diskspace.Level) bool // frees space, and reports whether the disk has its reserve
	SetDiskFull(full bool)                 // reports whether the disk is too full to start tasks
}

// Watcher periodically finds containers that exceed their allocation, and asks the agent to kill them.
type Watcher struct {
	Dir     string // the agent's work directory
	Disk    DiskRules
	Ports   PortRules
	Offered []resource.Range // ports that the agent offers
	// How long the next kill for disk space waits for the last victim's sandbox to be deleted.
	KillInterval time.Duration
	Containers   Containers
	Loop         *loop.Loop
	Log          *slog.Logger

	uses atomic.Pointer[map[string]DiskUse]

	evictRetainedAt time.Time // when images of services and jobs may be evicted; zero while there is enough space
	shortSince      time.Time // when the disk fell below its reserve; valid while evictRetainedAt is set

	lowSpace atomic.Int64           // see LowDiskSpace
	culprit  atomic.Pointer[string] // see DiskCulprit
}

// killPause postpones the next kill for disk space. The zero value allows a kill.
type killPause struct {
	until   time.Time
	sandbox string // the last victim's; "" if there was none
}

// isOver reports whether the pause has expired, or the victim's sandbox has been deleted. It reads the disk.
func (p killPause) isOver() bool {
	if !time.Now().Before(p.until) {
		return true
	}
	if p.sandbox == "" {
		return false
	}
	_, err := os.Lstat(p.sandbox)
	return errors.Is(err, fs.ErrNotExist)
}

// Run starts the periodic checks and returns immediately. It must be called on the agent's event loop.
func (w *Watcher) Run() {
	if w.Ports.Enforce {
		w.watchPorts()
	}
	if w.Disk.Enforce || w.Disk.Interval > 0 {
		if w.Disk.Interval == 0 {
			w.Disk.Interval = 15 * time.Second
		}
		w.watchDisks(w.Disk.Interval)
	}
	w.watchReserve(killPause{})
}

// DiskUses returns the latest measurements by container ID. It is safe for concurrent use.
func (w *Watcher) DiskUses() map[string]DiskUse {
	if all := w.uses.Load(); all != nil {
		return *all
	}
	return nil
}

// measure measures and publishes disk usage. It runs in a job, and returns false if the agent stops first.
func (w *Watcher) measure(all []*DiskAllocation, least int64) bool {
	uses, err := Measure(w.Loop.Context(), all, least, w.Log)
	if err == nil {
		w.uses.Store(&uses)
	}
	return err == nil
}

// watchDisks periodically measures the disk usage of containers. After a slow measurement, it waits ten times as long
// as the measurement took.
func (w *Watcher) watchDisks(wait time.Duration) {
	w.Loop.After(wait, func() {
		// Skip sandboxes without a disk allocation, whose usage is neither limited nor reported.
		all := slices.DeleteFunc(w.Containers.DiskAllocations(), func(m *DiskAllocation) bool { return m.Resources == nil })
		w.Loop.Spawn(func() {
			began := time.Now()
			if !w.measure(all, 0) {
				return
			}
			took := time.Since(began)
			w.Loop.Post(func() {
				if w.Disk.Enforce {
					RaiseLimits(all, w.Containers.DiskAllocations())
					for _, x := range DiskViolations(all) {
						w.Log.Info("container uses more disk than it was allocated", "container_id", x.Container, "reason", x.Message)
						w.Containers.Terminate(x)
					}
				}
				w.watchDisks(max(w.Disk.Interval, 10*took))
			})
		})
	})
}

// watchPorts periodically checks which ports tasks listen on. The kernel is queried in a job.
func (w *Watcher) watchPorts() {
	w.Loop.After(w.Ports.Interval, func() {
		dirs := w.Containers.InHostNetwork()
		if len(dirs) == 0 {
			w.watchPorts()
			return
		}
		// Record the allocated ports first, because a task may exit and be removed while the kernel is queried.
		before := make(map[string][]resource.Range, len(dirs))
		for id := range dirs {
			before[id], _ = w.Containers.Ports(id)
		}
		w.Loop.Spawn(func() {
			found, err := w.Ports.Listeners(dirs)
			w.Loop.Post(func() {
				if err != nil {
					w.Log.Warn("failed to list the ports that tasks listen on", "err", err)
				}
				w.enforcePorts(found, before)
				w.watchPorts()
			})
		})
	})
}

// enforcePorts kills containers that listen on a port that is not allocated to them. A port counts as allocated if it
// was allocated either before or after the kernel was queried.
func (w *Watcher) enforcePorts(found map[string][]uint16, before map[string][]resource.Range) {
	for id, listens := range found {
		allocated, runs := w.Containers.Ports(id)
		if !runs {
			continue
		}
		if x := w.Ports.Check(id, listens, append(allocated, before[id]...), w.Offered); x != nil {
			w.Log.Info("container listens on ports that it was not allocated", "container_id", id, "reason", x.Message)
			w.Containers.Terminate(*x)
		}
	}
}

// reserveInterval is the time between checks of the free disk space.
const reserveInterval = 5 * time.Second

// retainedGrace is how long free disk space must stay below the reserve before the images of services and jobs are
// evicted. The delay keeps those images cached if the shortage is brief or is resolved by killing a container.
const retainedGrace = time.Minute

// watchReserve keeps containers that exceed their disk allocation from filling the work directory's disk. That disk
// also holds the journal and the data of other processes. Before killing a container, watchReserve deletes the data
// that it can. A pause ends with its shortage, because a restarted task can fill the disk again within seconds.
func (w *Watcher) watchReserve(pause killPause) {
	w.Loop.After(reserveInterval, func() {
		upTo := diskspace.Trash
		if !w.evictRetainedAt.IsZero() && time.Now().After(w.evictRetainedAt) {
			upTo = diskspace.RetainedImages
		}
		w.Loop.Spawn(func() {
			// Check before the cleanup, because some file systems free the space of deleted files with a delay.
			if pause.isOver() {
				pause = killPause{}
			}
			if !w.Containers.KeepReserve(upTo) {
				w.Loop.Post(func() { w.killIfStillFull(pause) })
				return
			}
			w.Loop.Post(func() {
				w.evictRetainedAt = time.Time{}
				w.lowSpace.Store(0)
				w.culprit.Store(nil)
				w.Containers.SetDiskFull(false)
				w.watchReserve(killPause{})
			})
		})
	})
}

// LowDiskSpace returns the used percentage of the disk if a cleanup has left it below its reserve, and otherwise 0. It
// is safe for concurrent use.
func (w *Watcher) LowDiskSpace() int { return int(w.lowSpace.Load()) }

// DiskCulprit describes the task that most exceeded its allocation when the current shortage was last measured. It
// returns "" if tasks are not the cause. It is safe for concurrent use.
func (w *Watcher) DiskCulprit() string {
	if text := w.culprit.Load(); text != nil {
		return *text
	}
	return ""
}

// killIfStillFull kills a container if the disk is still below its reserve after the cleanup, and then resumes
// watchReserve.
func (w *Watcher) killIfStillFull(pause killPause) {
	all := w.Containers.DiskAllocations()
	w.Loop.Spawn(func() {
		disk, err := w.Disk.Space(w.Dir)
		short := err == nil && disk.Missing(*w.Disk.Reserve) > 0
		if short {
			w.lowSpace.Store(100 - 100*disk.Free/disk.Size)
		}
		measured, fileShare := false, int64(0)
		if short && *w.Disk.Reserve > 0 && pause.until.IsZero() {
			fileShare = BytesPerInode(w.Dir)
			measured = w.measure(all, fileShare)
		}
		w.Loop.Post(func() {
			w.Containers.SetDiskFull(err == nil && disk.Full())
			if w.evictRetainedAt.IsZero() {
				w.evictRetainedAt, w.shortSince = time.Now().Add(retainedGrace), time.Now()
			}
			if measured {
				RaiseLimits(all, w.Containers.DiskAllocations())
				w.culprit.Store(new(describeCulprit(all, disk)))
				exemptSmallLayers(all, disk)
				candidates := killCandidates(all, time.Since(w.shortSince))
				pause = w.killLargest(SelectVictim(candidates, disk, fileShare))
			}
			w.watchReserve(pause)
		})
	})
}

// killLargest kills the container that the given Violation names, if any, and returns the pause before the next
// kill. The pause is needed because the killed task's sandbox is deleted only after the framework has acknowledged the
// termination.
func (w *Watcher) killLargest(x *Violation) killPause {
	if x == nil {
		// The disk is being filled by something other than tasks, so wait longer before the next expensive measurement.
		return killPause{until: time.Now().Add(12 * reserveInterval)}
	}
	w.Log.Warn("disk is nearly full; killing the container that most exceeds its disk allocation", "container_id", x.Container, "reason", x.Message)
	w.Containers.Terminate(*x)
	w.evictRetainedAt = time.Now().Add(w.KillInterval + retainedGrace)
	return killPause{until: time.Now().Add(w.KillInterval), sandbox: x.sandbox}
}

// Violation describes a container's use of resources beyond its allocation.
type Violation struct {
	Container string // ID of the top-level container
	Reason    mesos.TaskStatus_Reason
	Message   string
	Resources []*mesos.Resource // the resources that were exceeded

	DiscardLayer bool // the persistent writable layer is too large by itself

	sandbox string // set only by SelectVictim
}

func unallocated(resources []*mesos.Resource) []*mesos.Resource {
	var out []*mesos.Resource
	for _, r := range resources {
		r = proto.CloneOf(r)
		r.AllocationInfo = nil
		out = append(out, r)
	}
	return out
}
