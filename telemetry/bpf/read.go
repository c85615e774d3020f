package bpf

import (
	"errors"
	"fmt"
	"os"
	"strconv"
	"strings"
	"unsafe"

	"github.com/cilium/ebpf"
	"golang.org/x/sys/unix"
)

// usage holds the counters that the eBPF programs maintain for a container.
type usage = usageUsage

func (u *usageUsage) add(o *usage) {
	u.Cpu += o.Cpu
	u.RunDelay += o.RunDelay
	u.Preempted += o.Preempted
	u.Unrelated += o.Unrelated
	u.Switches += o.Switches
	u.MinFlt += o.MinFlt
	u.MajFlt += o.MajFlt
	u.ReadBytes += o.ReadBytes
	u.WriteBytes += o.WriteBytes
	u.RxBytes += o.RxBytes
	u.TxBytes += o.TxBytes
	u.RxPackets += o.RxPackets
	u.TxPackets += o.TxPackets
	u.OomKills += o.OomKills
	for i, n := range o.Delays {
		u.Delays[i] += n
	}
}

// counters gives access to the shared memory in which the eBPF programs keep their counters. The memory is indexed by
// CPU and by place, which is the slot number assigned to a container.
type counters struct {
	cpus, places int // places is the number of counter slots per CPU; slot 0 is unused
	mem          *ebpf.Memory
	flusher      *ebpf.Program // nil if the flush program could not be loaded
}

func (p *programs) counters() (*counters, error) {
	mem, err := p.usages.Memory()
	if err != nil {
		return nil, fmt.Errorf("map the eBPF counters: %w", err)
	}
	return &counters{p.cpus, int(p.usages.MaxEntries()) / p.cpus, mem, p.flush}, nil
}

// presentCPUs returns the highest present CPU number plus one. It uses the number of possible CPUs only as a fallback.
// Virtual machines report hundreds of possible CPUs that are never added, and the counters for each CPU take 0.4 MB.
func presentCPUs() (int, error) {
	text, err := os.ReadFile("/sys/devices/system/cpu/present")
	if n := highestCPU(string(text)); err == nil && n >= 0 {
		return n + 1, nil
	}
	return ebpf.PossibleCPU()
}

// highestCPU returns the last number in a kernel CPU list such as "0-3,8", or -1 if the list is invalid.
func highestCPU(set string) int {
	set = strings.TrimSpace(set)
	n, err := strconv.Atoi(set[strings.LastIndexAny(set, ",-")+1:])
	if err != nil {
		return -1
	}
	return n
}

// rawBytes returns the memory of v as a byte slice. Its layout matches that of the eBPF programs.
func rawBytes[T usage | uint64 | uint32](v *T) []byte {
	return unsafe.Slice((*byte)(unsafe.Pointer(v)), unsafe.Sizeof(*v))
}

func (c *counters) offset(cpu, place int) int64 {
	return int64(cpu*c.places+place) * int64(unsafe.Sizeof(usage{}))
}

// sum returns the counters of one container slot, summed over all CPUs.
func (c *counters) sum(place int) (total usage, err error) {
	var u usage
	for cpu := range c.cpus {
		if _, err := c.mem.ReadAt(rawBytes(&u), c.offset(cpu, place)); err != nil {
			return total, fmt.Errorf("read counters: %w", err)
		}
		total.add(&u)
	}
	return total, nil
}

// reset sets the counters of one container slot to the given value on every CPU.
func (c *counters) reset(place int, from usage) error {
	for cpu := range c.cpus {
		if _, err := c.mem.WriteAt(rawBytes(&from), c.offset(cpu, place)); err != nil {
			return fmt.Errorf("initialize counters: %w", err)
		}
	}
	return nil
}

// Offsets of the fields that the daemon changes while a container slot is in use.
const (
	versionField   = unsafe.Offsetof(usage{}.Version)
	revocableField = unsafe.Offsetof(usage{}.Revocable)
)

// setField sets one field of a container slot on every CPU.
func (c *counters) setField(place int, field uintptr, value uint32) error {
	for cpu := range c.cpus {
		if _, err := c.mem.WriteAt(rawBytes(&value), c.offset(cpu, place)+int64(field)); err != nil {
			return fmt.Errorf("write to the counters: %w", err)
		}
	}
	return nil
}

// flush updates the counters with the usage of the tasks that are currently running on the CPUs.
func (c *counters) flush() error {
	if c.flusher == nil {
		return nil
	}
	var task uint64 // the first field of struct slot
	for cpu := range c.cpus {
		if _, err := c.mem.ReadAt(rawBytes(&task), c.offset(cpu, 0)); err != nil {
			return fmt.Errorf("read current tasks: %w", err)
		}
		if task == 0 {
			continue // the CPU is idle
		}
		_, err := c.flusher.Run(&ebpf.RunOptions{CPU: uint32(cpu), Flags: unix.BPF_F_TEST_RUN_ON_CPU})
		if err != nil && !errors.Is(err, unix.ENXIO) { // ENXIO: the CPU went offline
			return fmt.Errorf("flush the usage counters of CPU %d: %w", cpu, err)
		}
	}
	return nil
}
