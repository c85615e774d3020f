package limitation

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"time"

	"muster/isolate"
	"muster/isolate/quota"
	"muster/node/agent/volume"
	"muster/offers/mesos"
)

// DiskRules say whether sandboxes and persistent volumes may be larger than the disk
// that was allocated for them.
// Mesos: src/slave/containerizer/mesos/isolators/posix/disk.cpp.
type DiskRules struct {
	Enforce  bool          // nobody has more: the file system refuses it, or else who has is ended [off]
	Kill     bool          // end who has more, also where the file system could refuse it [off]
	Interval time.Duration // between looks; given, they are measured without Enforce, too [15s]

	// Reserve is the share of the work directory's disk below which who has the most on it
	// that it was not allocated is ended; 0 is never [.05]
	Reserve *float64
	// Scratch names what a container writes besides its sandbox: /tmp, and its image [nothing]
	Scratch func(isolate.ID) []string
	// Spare removes what is only kept in case somebody asks for it again: all of it, or as much as the disk needs [nothing]
	Spare func(ctx context.Context, all bool) error
	// SpareRetained evicts the images of services and jobs, which Spare keeps, as far as the disk needs it [nothing]
	SpareRetained func(ctx context.Context) error

	Room func(dir string) (Room, error) // on the disk of dir; for tests [RoomOf]
}

// WithDefaults fills in what is not said.
func (r DiskRules) WithDefaults() DiskRules {
	r.Reserve = cmp.Or(r.Reserve, new(.05))
	if r.Scratch == nil {
		r.Scratch = func(isolate.ID) []string { return nil }
	}
	if r.Spare == nil {
		r.Spare = func(context.Context, bool) error { return nil }
	}
	if r.SpareRetained == nil {
		r.SpareRetained = func(context.Context) error { return nil }
	}
	if r.Room == nil {
		r.Room = RoomOf
	}
	return r
}

// tolerance is what somebody may have more than its disk where the file system counts: blocks of its own, or, where who
// has more is ended, enough to be seen with it.
// Mesos: src/slave/containerizer/mesos/isolators/xfs/disk.cpp.
const tolerance = 10 << 20

// Bound has the file system count what is in a directory, where it can, and refuse what is more than it is
// for; 0 is not said. Otherwise Measure looks into it.
func (r DiskRules) Bound(dir string, bytes int64) error {
	limit := int64(0)
	if r.Enforce && bytes > 0 {
		limit = bytes
		if r.Kill {
			limit += tolerance
		}
	}
	if err := quota.Bound(dir, limit); !errors.Is(err, quota.ErrNone) {
		return err
	}
	return nil
}

// Allotment is what a container may have on disk, and what it has.
type Allotment struct {
	Container string            // outermost container of whom it is
	Volume    string            // where that sees it; "" for its sandbox
	Dirs      []string          // that it is for: a sandbox with the scratch of all that runs in it, or a volume
	Limit     int64             // bytes
	Resources []*mesos.Resource // nil: it was allocated none

	used    int64
	tooDeep bool // more is where nobody looks
	bounded bool // the file system has it keep within Limit, but for what is its own
}

// Allotments sorts the disk resources of a container by what they are for; dirs are what its sandbox's disk
// is for. A MOUNT disk bounds its volume itself, and a volume that is only read is not the container's fault.
func Allotments(work, container string, dirs []string, resources []*mesos.Resource) []*Allotment {
	own := &Allotment{Container: container, Dirs: dirs}
	own.Resources, own.Limit = SandboxDisk(resources)
	all := []*Allotment{own}
	for _, r := range resources {
		if r.GetDisk().GetPersistence() == nil {
			continue
		}
		if v := volume.Of(work, r); !v.Whole && !v.ReadOnly {
			all = append(all, &Allotment{Container: container, Volume: v.Target, Dirs: []string{v.Dir}, Limit: v.Size, Resources: []*mesos.Resource{r}})
		}
	}
	return all
}

// SandboxDisk are those of resources that a container has its sandbox for, and their sum in bytes.
func SandboxDisk(resources []*mesos.Resource) (own []*mesos.Resource, bytes int64) {
	for _, r := range resources {
		if r.GetName() == "disk" && r.GetDisk().GetPersistence() == nil && r.GetDisk().GetSource() == nil {
			own, bytes = append(own, r), bytes+volume.Bytes(r)
		}
	}
	return own, bytes
}

// Grow gives those that were measured what they were allocated meanwhile, as now says: it may be
// in use already.
func Grow(measured, now []*Allotment) {
	limits := make(map[string]int64)
	for _, m := range now {
		limits[m.Dirs[0]] = m.Limit
	}
	for _, m := range measured {
		m.Limit = max(m.Limit, limits[m.Dirs[0]])
	}
}

// Exceeding are those of whom more is on disk than they were allocated. Who was allocated none is not
// judged by it, as in Mesos.
func Exceeding(measured []*Allotment) (all []Excess) {
	for _, m := range measured {
		if m.Resources == nil || m.bounded && m.used <= m.Limit+tolerance || m.used <= m.Limit && !m.tooDeep {
			continue
		}
		what := "sandbox"
		if m.Volume != "" {
			what = fmt.Sprintf("persistent volume %q", m.Volume)
		}
		why := fmt.Sprintf("Disk usage (%d MB) of the %s exceeds quota (%d MB)", (m.used+1<<20-1)>>20, what, m.Limit>>20)
		if m.tooDeep {
			why = fmt.Sprintf("Disk usage of the %s cannot be measured: %v", what, errTooDeep)
		}
		all = append(all, m.excess(why))
	}
	return all
}

func (m *Allotment) excess(why string) Excess {
	return Excess{m.Container, mesos.TaskStatus_REASON_CONTAINER_LIMITATION_DISK, why, unallocated(m.Resources)}
}

// DiskUse is what a container has of its disk, in bytes.
type DiskUse struct{ Used, Limit uint64 }

// Measure finds out what is on the disk of each, a file counting as least bytes or more, and returns what
// sandboxes hold by container, of those that were allocated disk. It is cut short when ctx ends.
func Measure(ctx context.Context, all []*Allotment, least int64, log *slog.Logger) (map[string]DiskUse, error) {
	uses := make(map[string]DiskUse, len(all))
	for _, m := range all {
		m.measure(ctx, least, log)
		if ctx.Err() != nil {
			return nil, context.Cause(ctx)
		}
		if m.Volume == "" && m.Resources != nil {
			uses[m.Container] = DiskUse{Used: uint64(m.used), Limit: uint64(m.Limit)}
		}
	}
	return uses, nil
}

// measure asks the file system, which counts some directories together, and looks into those that it does not count.
func (m *Allotment) measure(ctx context.Context, least int64, log *slog.Logger) {
	counted := map[quota.Project]bool{}
	m.bounded = true
	for _, dir := range m.Dirs {
		if u, err := quota.Of(dir); err == nil {
			if !counted[u.Project] {
				m.used += u.Used
			}
			// It rounds limits up to its blocks; who is to be ended may have more by tolerance.
			counted[u.Project], m.bounded = true, m.bounded && 0 < u.Limit && u.Limit < m.Limit+tolerance/2
			continue
		}
		used, err := usageOf(ctx, dir, least)
		if errors.Is(err, fs.ErrNotExist) {
			continue
		}
		if err != nil {
			log.Debug("what a directory holds is not all known", "directory", dir, "err", err)
		}
		m.used, m.tooDeep, m.bounded = m.used+used, m.tooDeep || errors.Is(err, errTooDeep), false
	}
}
