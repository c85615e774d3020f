package bpf

import (
	"bufio"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"

	"github.com/cilium/ebpf"
)

// maxLevels is the number of cgroup tree depths that the eBPF programs can check. It must match LEVELS in usage.bpf.c.
const maxLevels = 4

// ErrCgroupDepth is returned when containers are spread over more depths of the cgroup tree than the eBPF programs can
// check.
var ErrCgroupDepth = errors.New("containers are at too many different depths of the cgroup tree")

// hierarchy describes the cgroup2 tree as this process sees it.
type hierarchy struct {
	mount string // mount point
	root  string // root of the mounted subtree, as a path in this cgroup namespace
	above int    // number of cgroup levels above the root of the cgroup namespace
}

// findHierarchy finds the cgroup2 mount in the mount table. It does not set hierarchy.above, because computing that
// field requires a loaded eBPF program; see detectNamespaceDepth.
func findHierarchy() (hierarchy, error) {
	text, err := os.ReadFile("/proc/self/mountinfo")
	if err != nil {
		return hierarchy{}, fmt.Errorf("find cgroup2: %w", err)
	}
	return parseMounts(string(text))
}

// parseMounts returns the cgroup2 mount that exposes the largest part of the tree. A mountinfo line has the form "36 35
// 0:30 /root /mount options … - cgroup2 device options".
func parseMounts(text string) (hierarchy, error) {
	best := hierarchy{}
	for scan := bufio.NewScanner(strings.NewReader(text)); scan.Scan(); {
		before, after, ok := strings.Cut(scan.Text(), " - ")
		f := strings.Fields(before)
		if !ok || len(f) < 5 || !strings.HasPrefix(after, "cgroup2 ") {
			continue
		}
		if best.mount == "" || depth(f[3]) < depth(best.root) {
			best = hierarchy{mount: f[4], root: f[3]}
		}
	}
	if best.mount == "" {
		return best, errors.New("cgroup2 is not mounted")
	}
	return best, nil
}

// detectNamespaceDepth determines how many levels of the cgroup tree are hidden by the cgroup namespace. It runs an
// eBPF program that returns the true depth of this thread's cgroup. From that depth it subtracts the depth of the path
// that is visible in the namespace.
func (h *hierarchy) detectNamespaceDepth(level *ebpf.Program) error {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	text, err := os.ReadFile("/proc/thread-self/cgroup")
	if err != nil {
		return fmt.Errorf("find own cgroup: %w", err)
	}
	real, err := level.Run(&ebpf.RunOptions{})
	if err != nil {
		return fmt.Errorf("find the depth of the daemon's cgroup: %w", err)
	}
	for line := range strings.Lines(string(text)) {
		if path, ok := strings.CutPrefix(strings.TrimSpace(line), "0::"); ok {
			h.above = int(real) - depth(strings.TrimSuffix(path, " (deleted)"))
			return nil
		}
	}
	return errors.New("cannot determine the daemon's cgroup2 path")
}

// level takes a directory under the cgroup2 mount point and returns its depth in the host's cgroup tree.
func (h *hierarchy) level(dir string) (int, error) {
	rel, err := filepath.Rel(h.mount, dir)
	if err != nil || rel == ".." || strings.HasPrefix(rel, "../") {
		return 0, fmt.Errorf("%s is not below %s", dir, h.mount)
	}
	l := h.above + depth(h.root) + depth(rel)
	if l <= 0 {
		return 0, fmt.Errorf("%s is the root cgroup, which cannot be measured as a container", dir)
	}
	return l, nil
}

// depth returns the number of levels in a path. It is negative if the path leads out of the namespace.
func depth(path string) int {
	n := 0
	for part := range strings.SplitSeq(path, "/") {
		switch part {
		case "", ".":
		case "..":
			n--
		default:
			n++
		}
	}
	return n
}

// levels counts the containers at each depth of the cgroup tree.
type levels map[int]int

// deepestFirst returns the cgroup depths at which the eBPF programs look for a thread's container, deepest first. If
// one measured cgroup lies inside another, the inner cgroup therefore takes precedence. This does not apply to nested
// containers, which have no eBPF counters; see Source.Add.
func (l levels) deepestFirst() (list [maxLevels]uint32, err error) {
	var all []uint32
	for level := range l {
		all = append(all, uint32(level))
	}
	if len(all) > maxLevels {
		return list, ErrCgroupDepth
	}
	slices.Sort(all)
	slices.Reverse(all)
	copy(list[:], all)
	return list, nil
}

func (l levels) remove(level int) {
	if l[level]--; l[level] <= 0 {
		delete(l, level)
	}
}
