package limitation

import (
	"log/slog"
	"sync/atomic"
	"time"

	"google.golang.org/protobuf/proto"

	"muster/node/agent/loop"
	"muster/offers/mesos"
	"muster/offers/resource"
)

// Containers are those of an agent. All of it is called by the agent's goroutine.
type Containers interface {
	Allotments() []*Allotment                                      // of all that runs
	InHostNetwork() map[string]string                              // that run, with their directories of the unified hierarchy
	Ports(container string) (allocated []resource.Range, has bool) // false if it has ended
	End(x Excess)
	Sweep(then func())     // removes sandboxes that nobody needs
	SetDiskFull(full bool) // whether no task can start
}

// Watcher looks regularly for containers that use what they were not allocated, and has them ended.
type Watcher struct {
	Dir        string // the agent's work directory
	Disk       DiskRules
	Ports      PortRules
	Offered    []resource.Range // ports that the agent has
	Patience   time.Duration    // nobody else is ended for want of room in it: until the sandbox of the last one is removed
	Containers Containers
	Loop       *loop.Loop
	Log        *slog.Logger

	uses atomic.Pointer[map[string]DiskUse]

	evictRetainedAt time.Time // see retainedGrace; zero while the disk has its reserve
}

// Run begins to watch; it is called by the agent's goroutine and returns at once.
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
	w.watchReserve(time.Time{})
}

// DiskUses are what was measured last, by container. Anybody may ask.
func (w *Watcher) DiskUses() map[string]DiskUse {
	if all := w.uses.Load(); all != nil {
		return *all
	}
	return nil
}

// measure runs as a job; it reports false if the agent ends meanwhile.
func (w *Watcher) measure(all []*Allotment, least int64) bool {
	uses, err := Measure(w.Loop.Context(), all, least, w.Log)
	if err == nil {
		w.uses.Store(&uses)
	}
	return err == nil
}

// watchDisks measures what was allocated disk every interval; a look that takes long has the next
// one wait ten times as long.
func (w *Watcher) watchDisks(wait time.Duration) {
	w.Loop.After(wait, func() {
		all := w.Containers.Allotments()
		w.Loop.Spawn(func() {
			began := time.Now()
			if !w.measure(all, 0) {
				return
			}
			took := time.Since(began)
			w.Loop.Post(func() {
				if w.Disk.Enforce {
					Grow(all, w.Containers.Allotments())
					for _, x := range Exceeding(all) {
						w.Log.Info("container uses more disk than it was allocated", "container_id", x.Container, "reason", x.Message)
						w.Containers.End(x)
					}
				}
				w.watchDisks(max(w.Disk.Interval, 10*took))
			})
		})
	})
}

// watchPorts looks at the tasks' ports every interval. The kernel is asked by a job.
func (w *Watcher) watchPorts() {
	w.Loop.After(w.Ports.Interval, func() {
		dirs := w.Containers.InHostNetwork()
		if len(dirs) == 0 {
			w.watchPorts()
			return
		}
		before := make(map[string][]resource.Range, len(dirs)) // a task may end meanwhile, and be forgotten
		for id := range dirs {
			before[id], _ = w.Containers.Ports(id)
		}
		w.Loop.Spawn(func() {
			found, err := w.Ports.Listeners(dirs)
			w.Loop.Post(func() {
				if err != nil {
					w.Log.Warn("what tasks listen on is not known", "err", err)
				}
				w.judgePorts(found, before)
				w.watchPorts()
			})
		})
	})
}

// judgePorts ends who listens where it may not, and might not before either.
func (w *Watcher) judgePorts(found map[string][]uint16, before map[string][]resource.Range) {
	for id, listens := range found {
		allocated, runs := w.Containers.Ports(id)
		if !runs {
			continue
		}
		if x := w.Ports.Judge(id, listens, append(allocated, before[id]...), w.Offered); x != nil {
			w.Log.Info("container listens on ports that it was not allocated", "container_id", id, "reason", x.Message)
			w.Containers.End(*x)
		}
	}
}

// reserveInterval is between looks at how full the disk is.
const reserveInterval = 5 * time.Second

// retainedGrace is how long the disk must stay below its reserve before the images of services and jobs are evicted.
// A shorter shortage, or one that killing a container resolves, must not cost a job the image for its next run.
const retainedGrace = time.Minute

// watchReserve keeps the work directory's disk from being filled by what nobody was
// allocated: the node's own journal is on it, and whatever else runs there. What nobody
// needs goes first: old sandboxes, and what Spare knows. No container is ended before next.
func (w *Watcher) watchReserve(next time.Time) {
	w.Loop.After(reserveInterval, func() {
		lasting := !w.evictRetainedAt.IsZero() && time.Now().After(w.evictRetainedAt)
		w.Loop.Spawn(func() {
			disk, err := w.Disk.Room(w.Dir)
			if err != nil || !disk.Below(*w.Disk.Reserve) {
				w.Loop.Post(func() {
					w.evictRetainedAt = time.Time{}
					w.Containers.SetDiskFull(false)
					w.watchReserve(next)
				})
				return
			}
			err = w.Disk.Spare(w.Loop.Context(), false)
			if err == nil && lasting {
				err = w.Disk.SpareRetained(w.Loop.Context())
			}
			if err != nil && w.Loop.Context().Err() == nil {
				w.Log.Warn("disk is nearly full, and what nobody needs remains", "err", err)
			}
			w.Loop.Post(func() { w.Containers.Sweep(func() { w.relieve(next) }) })
		})
	})
}

// relieve ends a container if the disk is nearly full all the same, and watches on.
func (w *Watcher) relieve(next time.Time) {
	all := w.Containers.Allotments()
	w.Loop.Spawn(func() {
		disk, err := w.Disk.Room(w.Dir)
		measured, fileShare := false, int64(0)
		if err == nil && disk.Below(*w.Disk.Reserve) && *w.Disk.Reserve > 0 && !time.Now().Before(next) {
			fileShare = FileShare(w.Dir)
			measured = w.measure(all, fileShare)
		}
		w.Loop.Post(func() {
			w.Containers.SetDiskFull(err == nil && disk.Full())
			if w.evictRetainedAt.IsZero() {
				w.evictRetainedAt = time.Now().Add(retainedGrace)
			}
			if measured {
				Grow(all, w.Containers.Allotments())
				next = time.Now().Add(w.endLargest(Largest(all, disk, fileShare)))
			}
			w.watchReserve(next)
		})
	})
}

// endLargest says how long nobody else is to be ended: a sandbox goes once its framework has
// acknowledged the end of its task.
func (w *Watcher) endLargest(x *Excess) time.Duration {
	if x == nil {
		return 12 * reserveInterval // to measure all takes long, and it is not the tasks
	}
	w.Log.Warn("disk is nearly full: the container with the most on it that it was not allocated is ended", "container_id", x.Container, "reason", x.Message)
	w.Containers.End(*x)
	w.evictRetainedAt = time.Now().Add(w.Patience + retainedGrace)
	return w.Patience
}

// Excess is what a container uses that it was not allocated.
type Excess struct {
	Container string // outermost container of whom it is
	Reason    mesos.TaskStatus_Reason
	Message   string
	Resources []*mesos.Resource // that were exceeded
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
