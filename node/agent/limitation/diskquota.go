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
	"muster/isolate/diskquota"
	"muster/node/agent/diskspace"
	"muster/node/agent/volume"
	"muster/offers/mesos"
)

// DiskRules configures how disk allocations are enforced on sandboxes and persistent volumes.
// Mesos: src/slave/containerizer/mesos/isolators/posix/disk.cpp.
type DiskRules struct {
	Enforce  bool          // enforce limits with a file system quota, or else by killing the container [off]
	Kill     bool          // kill the container even where a file system quota is available [off]
	Interval time.Duration // time between measurements; setting it enables them even without Enforce [15s]

	// Reserve is the fraction of the work directory's disk to keep free. If less is free, the container that exceeds
	// its disk allocation by the most is killed. 0 disables this. [.05]
	Reserve *float64
	// Scratch returns the host directories outside the sandbox that a container writes to: its /tmp and the writable
	// layer of its image. [none]
	Scratch func(isolate.ID) []string
	// Caches are evicted in this order before any other data is deleted. [none]
	Caches []diskspace.Cache

	Space func(dir string) (DiskSpace, error) // returns the free space on dir's disk; for tests [DiskSpaceOf]
}

// WithDefaults returns a copy of the rules in which unset fields have their default values.
func (r DiskRules) WithDefaults() DiskRules {
	r.Reserve = cmp.Or(r.Reserve, new(.05))
	if r.Scratch == nil {
		r.Scratch = func(isolate.ID) []string { return nil }
	}
	if r.Space == nil {
		r.Space = DiskSpaceOf
	}
	return r
}

// tolerance is the number of bytes by which usage may exceed the allocation under a file system quota. It leaves room
// for the file system's own metadata blocks. With DiskRules.Kill, it also lets a container write enough for the excess
// to be detected. Mesos: src/slave/containerizer/mesos/isolators/xfs/disk.cpp.
const tolerance = 10 << 20

// SetQuota puts dir under a project quota if the file system supports that. The quota tracks the directory's usage. If
// Enforce is set, it also limits the usage to the given number of bytes, where 0 means no limit. Without quota support,
// Measure walks the directory instead.
func (r DiskRules) SetQuota(dir string, bytes int64) error {
	limit := int64(0)
	if r.Enforce && bytes > 0 {
		limit = bytes
		if r.Kill {
			limit += tolerance
		}
	}
	if err := diskquota.SetLimit(dir, limit); !errors.Is(err, diskquota.ErrNoProject) {
		return err
	}
	return nil
}

// DiskAllocation is one disk allocation of a container, together with its measured usage.
type DiskAllocation struct {
	Container string            // ID of the top-level container
	Owner     string            // names the container for users, as in "task web.1"
	Volume    string            // the volume's path in the container; "" for the sandbox
	Dirs      []string          // the directories to measure: a volume, or a sandbox and its scratch directories
	Limit     int64             // bytes
	Resources []*mesos.Resource // allocated disk resources; nil if there are none

	// EvictsTasks means that the container frees disk space by evicting its own tasks, as a Kubernetes node does.
	EvictsTasks bool

	// LayerDirs are the paths below Dirs that may hold a persistent writable layer. A kill does not free its space.
	LayerDirs []string

	used    int64
	inLayer int64 // the part of used that is in LayerDirs; measured only above Limit
	tooDeep bool  // some directories are nested too deeply to measure
	bounded bool  // a file system quota enforces Limit, with some allowance for overhead
}

// DiskAllocations splits a container's disk resources into one DiskAllocation for the sandbox and one for each
// persistent volume. dirs lists the directories that count as the sandbox. MOUNT disks are skipped because their size
// already limits them. Read-only volumes are skipped because the container cannot write to them.
func DiskAllocations(work, container string, dirs []string, resources []*mesos.Resource) []*DiskAllocation {
	own := &DiskAllocation{Container: container, Dirs: dirs}
	own.Resources, own.Limit = SandboxDisk(resources)
	all := []*DiskAllocation{own}
	for _, r := range resources {
		if r.GetDisk().GetPersistence() == nil {
			continue
		}
		if v := volume.FromResource(work, r); !v.WholeDisk && !v.ReadOnly {
			all = append(all, &DiskAllocation{Container: container, Volume: v.Target, Dirs: []string{v.Dir}, Limit: v.Size, Resources: []*mesos.Resource{r}})
		}
	}
	return all
}

// SandboxDisk returns the disk resources that apply to the sandbox, and their sum in bytes.
func SandboxDisk(resources []*mesos.Resource) (own []*mesos.Resource, bytes int64) {
	for _, r := range resources {
		if r.GetName() == "disk" && r.GetDisk().GetPersistence() == nil && r.GetDisk().GetSource() == nil {
			own, bytes = append(own, r), bytes+volume.Bytes(r)
		}
	}
	return own, bytes
}

// RaiseLimits updates the limits of the measured allotments if their allocations have grown during the measurement. The
// container may already be using the additional space.
func RaiseLimits(measured, now []*DiskAllocation) {
	limits := make(map[string]int64)
	for _, m := range now {
		limits[m.Dirs[0]] = m.Limit
	}
	for _, m := range measured {
		m.Limit = max(m.Limit, limits[m.Dirs[0]])
	}
}

// DiskViolations returns a Violation for each disk allocation whose usage is over its limit. As in Mesos, containers
// without a disk allocation are exempt.
func DiskViolations(measured []*DiskAllocation) (all []Violation) {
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

func (m *DiskAllocation) excess(why string) Violation {
	return Violation{
		Container: m.Container, Reason: mesos.TaskStatus_REASON_CONTAINER_LIMITATION_DISK, Message: why,
		Resources: unallocated(m.Resources), DiscardLayer: m.inLayer > m.Limit,
	}
}

// DiskUse holds a container's disk usage and limit, in bytes.
type DiskUse struct{ Used, Limit uint64 }

// Measure measures the usage of each allotment. The least parameter is the minimum number of bytes counted per file.
// Measure returns the sandbox usage, by container ID, of the containers that have a disk allocation. It stops early if
// ctx is canceled.
func Measure(ctx context.Context, all []*DiskAllocation, least int64, log *slog.Logger) (map[string]DiskUse, error) {
	uses := make(map[string]DiskUse, len(all))
	for _, m := range all {
		if m.measure(ctx, least, log); m.used > m.Limit {
			m.measureLayer(ctx, least, log)
		}
		if ctx.Err() != nil {
			return nil, context.Cause(ctx)
		}
		if m.Volume == "" && m.Resources != nil {
			uses[m.Container] = DiskUse{Used: uint64(m.used), Limit: uint64(m.Limit)}
		}
	}
	return uses, nil
}

// measure reads the usage from project quotas where possible, and walks the other directories. Directories that share a
// project are counted once.
func (m *DiskAllocation) measure(ctx context.Context, least int64, log *slog.Logger) {
	counted := map[diskquota.Project]bool{}
	m.bounded = true
	for _, dir := range m.Dirs {
		if u, err := diskquota.UsageOf(dir); err == nil {
			if !counted[u.Project] {
				m.used += u.Used
			}
			// Allow for rounding, because the file system rounds limits up to whole blocks. With DiskRules.Kill, the
			// quota is also higher than the allocation by tolerance.
			counted[u.Project], m.bounded = true, m.bounded && 0 < u.Limit && u.Limit < m.Limit+tolerance/2
			continue
		}
		used, err := usageOf(ctx, dir, least)
		if errors.Is(err, fs.ErrNotExist) {
			continue
		}
		if err != nil {
			log.Debug("failed to measure the full disk usage of a directory", "directory", dir, "err", err)
		}
		m.used, m.tooDeep, m.bounded = m.used+used, m.tooDeep || errors.Is(err, errTooDeep), false
	}
}

// measureLayer walks the writable layer, because a project quota does not count it separately.
func (m *DiskAllocation) measureLayer(ctx context.Context, least int64, log *slog.Logger) {
	for _, dir := range m.LayerDirs {
		used, err := usageOf(ctx, dir, least)
		if errors.Is(err, errTooDeep) {
			used = m.used
		} else if err != nil && !errors.Is(err, fs.ErrNotExist) {
			log.Debug("failed to measure the full disk usage of a writable layer", "directory", dir, "err", err)
		}
		m.inLayer = min(m.inLayer+used, m.used)
	}
}
