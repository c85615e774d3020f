package telemetry

import (
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"muster/telemetry/kernelfile"
)

// Machine holds the capacity and usage of the whole machine, including processes that are not tasks.
type Machine struct {
	At           time.Time
	CPUs         int           // online CPUs, regardless of this process's CPU affinity
	Busy         time.Duration // busy time since boot, summed over the CPUs; excludes hypervisor steal time
	MemTotal     uint64        // bytes
	MemAvailable uint64        // bytes available without swapping
}

// ReadMachine reads the machine's usage from /proc. The kernel samples CPU time at clock ticks. If cpus is not empty,
// only the listed CPUs are counted. Use this on a machine whose tasks are confined to some of its CPUs.
func ReadMachine(cpus []int) (Machine, error) { return readMachine("/proc", cpus) }

func readMachine(proc string, cpus []int) (Machine, error) {
	m := Machine{At: time.Now()}
	stat, err := kernelfile.Read(filepath.Join(proc, "stat"))
	if err != nil {
		return m, fmt.Errorf("read machine usage: %w", err)
	}
	if err := m.readCPUs(stat, cpus); err != nil {
		return m, fmt.Errorf("read %s/stat: %w", proc, err)
	}
	meminfo, err := kernelfile.Read(filepath.Join(proc, "meminfo"))
	if err != nil {
		return m, fmt.Errorf("read the machine's memory: %w", err)
	}
	for line := range strings.Lines(meminfo) {
		if m.MemTotal > 0 && m.MemAvailable > 0 {
			break
		}
		words := strings.Fields(line)
		if len(words) < 2 {
			continue
		}
		kb, err := strconv.ParseUint(words[1], 10, 54)
		switch {
		case err != nil:
		case words[0] == "MemTotal:":
			m.MemTotal = kb << 10
		case words[0] == "MemAvailable:":
			m.MemAvailable = kb << 10
		}
	}
	if m.MemTotal == 0 {
		return m, errors.New("read the machine's memory: MemTotal is missing")
	}
	return m, nil
}

// readCPUs parses the first lines of /proc/stat: "cpu" for the total, then "cpu0" and so on for each online CPU.
func (m *Machine) readCPUs(stat string, of []int) error {
	for line := range strings.Lines(stat) {
		name, _, _ := strings.Cut(line, " ")
		number, ok := strings.CutPrefix(name, "cpu")
		if !ok {
			break
		}
		n, err := strconv.Atoi(number)
		one := err == nil
		if len(of) > 0 && !(one && slices.Contains(of, n)) {
			continue
		}
		if one {
			m.CPUs++
		}
		if one == (len(of) > 0) {
			used, err := parseBusyTime(line)
			if err != nil {
				return err
			}
			m.Busy += used
		}
	}
	if m.CPUs == 0 {
		return errors.New("no CPUs found")
	}
	return nil
}

// parseBusyTime returns the busy time in a line of the form "cpu user nice system idle iowait irq softirq steal …". The
// fields are in hundredths of a second. Guest time is already included in user time.
func parseBusyTime(line string) (time.Duration, error) {
	f := strings.Fields(line)
	if len(f) < 8 {
		return 0, fmt.Errorf("invalid CPU times line %q", line)
	}
	var sum uint64
	for _, i := range []int{1, 2, 3, 6, 7} {
		n, err := strconv.ParseUint(f[i], 10, 48)
		if err != nil {
			return 0, err
		}
		sum += n
	}
	return time.Duration(sum) * 10 * time.Millisecond, nil
}
