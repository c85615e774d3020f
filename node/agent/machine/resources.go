package machine

import (
	"bytes"
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"

	"golang.org/x/sys/unix"
	"google.golang.org/protobuf/proto"

	"muster/offers/mesos"
	"muster/offers/resource"
)

// Resources parses text, and detects cpus, mem, disk and ports if text omits them. cpus is the number of CPUs that
// tasks run on, or 0 for all.
func Resources(text, dir string, cpus int) (resource.Set, error) {
	given, err := resource.Parse(text)
	if err == nil {
		err = validateConfigured(given)
	}
	if err != nil {
		return resource.Set{}, fmt.Errorf("agent: resources %q: %w", text, err)
	}
	for _, kind := range []struct {
		name   string
		detect func(dir string) (string, error)
	}{
		{"cpus", detectCPUs(cpus)}, {"mem", detectMem}, {"disk", detectDisk}, {"ports", detectPorts},
	} {
		if slices.Contains(given.Names(), kind.name) || strings.Contains(text, kind.name+":0") {
			continue
		}
		found, err := kind.detect(dir)
		if err != nil {
			return resource.Set{}, fmt.Errorf("agent: detect %s: %w", kind.name, err)
		}
		more, err := resource.Parse(found)
		if err != nil {
			return resource.Set{}, fmt.Errorf("agent: detect %s: %w", kind.name, err)
		}
		given = given.Add(more)
	}
	return given, nil
}

func detectCPUs(n int) func(string) (string, error) {
	return func(string) (string, error) { return fmt.Sprintf("cpus:%d", cmp.Or(n, runtime.NumCPU())), nil }
}

func detectPorts(string) (string, error) { return "ports:[31000-32000]", nil }

// detectMem returns the memory to offer. It leaves 1 GB for the system, or half of the memory if the machine has less
// than 2 GB. Mesos: src/slave/containerizer/containerizer.cpp, Containerizer::resources.
func detectMem(string) (string, error) {
	var info unix.Sysinfo_t
	if err := unix.Sysinfo(&info); err != nil {
		return "", err
	}
	total := info.Totalram * uint64(info.Unit) >> 20
	return fmt.Sprintf("mem:%d", leaveToSystem(total, 1024)), nil
}

// detectDisk returns the disk space to offer. It leaves 5 GB for the system, or half of the file system if that is
// smaller than 10 GB.
func detectDisk(dir string) (string, error) {
	var fs unix.Statfs_t
	if err := unix.Statfs(dir, &fs); err != nil {
		return "", err
	}
	total := fs.Blocks * uint64(fs.Bsize) >> 20
	return fmt.Sprintf("disk:%d", leaveToSystem(total, 5*1024)), nil
}

// leaveToSystem returns total minus the amount kept for the operating system. The amount kept is capped at half of
// total.
func leaveToSystem(total, kept uint64) uint64 {
	if total < 2*kept {
		return total / 2
	}
	return total - kept
}

// validateConfigured checks the resources in an agent's configuration. Reservations must be static, disks must have a
// root, and the number of GPUs must be whole.
func validateConfigured(s resource.Set) error {
	switch made := s.Converted(); {
	case !made.Empty():
		return fmt.Errorf("%s: dynamic reservations and persistent volumes must be created by operations, not in settings", made)
	case !s.Revocable().Empty():
		return fmt.Errorf("%s: revocable resources are estimated from usage and cannot be configured", s.Revocable())
	case len(s.AllocatedRoles()) > 0:
		return fmt.Errorf("allocation_info must not be set")
	case s.Scalar("gpus")%resource.Milli != 0:
		return fmt.Errorf("gpus must be a whole number")
	}
	for _, r := range s.Proto() {
		switch source := r.GetDisk().GetSource(); {
		case source == nil:
		case source.GetType() == mesos.Resource_DiskInfo_Source_MOUNT:
			if !filepath.IsAbs(source.GetMount().GetRoot()) { // volume.Open checks that the directory exists
				return fmt.Errorf("disk.source.mount.root %q is not the absolute path of a directory", source.GetMount().GetRoot())
			}
		case source.GetType() == mesos.Resource_DiskInfo_Source_PATH:
			if source.GetPath().GetRoot() == "" {
				return fmt.Errorf("disk.source.path.root is not set")
			}
		default:
			return fmt.Errorf("disk.source.type %s needs a resource provider, and this agent has none", source.GetType())
		}
	}
	return nil
}

// AdjustForReservations raises the detected amount of memory or disk by up to 5 % if existing reservations and volumes
// need that much. A new kernel or a repaired file system can report slightly less than before. If all of the resource
// was reserved, the agent would otherwise fail to start.
func AdjustForReservations(own resource.Set, text string, made []*mesos.Resource) resource.Set {
	given, _ := resource.Parse(text) // cannot fail: the input was validated earlier
	needed, _ := resource.FromProto(made)
	for _, name := range []string{"mem", "disk"} {
		lacking := needed.Original().Named(name).Sub(own)
		if !slices.Contains(given.Names(), name) && lacking.Scalar(name) <= own.Scalar(name)/20 {
			own = own.Add(lacking)
		}
	}
	return own
}

// SubtractGPUs removes up to n GPUs. It keeps dynamically reserved ones, without which the agent would fail to start.
func SubtractGPUs(own resource.Set, n int, made []*mesos.Resource) resource.Set {
	for _, r := range own.Named("gpus").Sub(resource.Of(made...).Original()).Proto() {
		if count := min(n, int(r.GetScalar().GetValue())); count > 0 {
			r = proto.CloneOf(r)
			r.Scalar.Value = new(float64(count))
			own, n = own.Sub(resource.Of(r)), n-count
		}
	}
	return own
}

// WithOperations applies checkpointed reservations and volumes to the agent's configured resources. It fails if the
// configured resources no longer include those that were reserved or turned into volumes. Mesos: src/slave/slave.cpp,
// applyCheckpointedResources.
func WithOperations(own resource.Set, made []*mesos.Resource) (resource.Set, error) {
	set, err := resource.FromProto(made)
	if err != nil {
		return resource.Set{}, fmt.Errorf("agent: checkpointed resources: %w", err)
	}
	from := set.Original()
	if !own.Contains(from) {
		return resource.Set{}, fmt.Errorf("agent: existing reservations and volumes (%s) no longer fit the configured resources: they need %s of %s, "+
			"which lacks %s. Configure resources that include it, or restart with the previous resources and first remove the reservations and volumes",
			set, from, own, from.Sub(own))
	}
	return own.Sub(from).Add(set), nil
}

// BootID returns the kernel's ID for the current boot.
func BootID() (string, error) {
	b, err := os.ReadFile("/proc/sys/kernel/random/boot_id")
	return string(bytes.TrimSpace(b)), err
}
