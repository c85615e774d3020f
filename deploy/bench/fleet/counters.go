package fleet

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sys/unix"
)

// counters is a sample of the resource usage of a daemon and the traffic of its network namespace.
type counters struct {
	at          time.Time
	cpu         time.Duration
	bytes       int64 // IPv4 with headers, sent plus received, without loopback traffic
	packets     int64 // Ethernet frames, sent plus received
	switches    int64 // context switches of all threads
	connections int64 // established TCP connections
	privateKB   int64 // resident anonymous memory
}

func readCounters(pid int) (c counters, err error) {
	dir := fmt.Sprintf("/proc/%d/", pid)
	var text strings.Builder
	for _, name := range []string{"net/netstat", "net/snmp", "net/dev", "status"} {
		data, err := os.ReadFile(dir + name)
		if err != nil {
			return c, err
		}
		text.Write(data)
	}
	if c, err = parseCounters(text.String()); err != nil {
		return c, fmt.Errorf("%s: %w", dir, err)
	}
	threads, err := filepath.Glob(dir + "task/*/schedstat")
	if err != nil {
		return c, err
	}
	for _, file := range threads {
		var running, waiting, timeslices int64
		if data, err := os.ReadFile(file); err == nil { // the thread may have exited
			if _, err := fmt.Sscan(string(data), &running, &waiting, &timeslices); err != nil {
				return c, fmt.Errorf("%s: %w", file, err)
			}
		}
		c.switches += timeslices
	}
	c.at = time.Now()
	c.cpu, err = cpuTime(pid)
	return c, err
}

// parseCounters parses the concatenation of a process's net/netstat, net/snmp, net/dev and status files.
func parseCounters(text string) (c counters, err error) {
	rows := map[string][][]string{} // lines of the files, keyed by the label before the colon
	for line := range strings.Lines(text) {
		if label, rest, ok := strings.Cut(strings.TrimSpace(line), ":"); ok {
			rows[label] = append(rows[label], strings.Fields(rest))
		}
	}
	cell := func(label string, row, column int) int64 {
		if r := rows[label]; row < len(r) && column >= 0 && column < len(r[row]) {
			if v, err := strconv.ParseInt(r[row][column], 10, 64); err == nil {
				return v
			}
		}
		err = fmt.Errorf("a required counter is missing in %s", label)
		return 0
	}
	named := func(label, name string) int64 { // a row of names is followed by a row of values
		column := -1
		if r := rows[label]; len(r) > 0 {
			column = slices.Index(r[0], name)
		}
		return cell(label, 1, column)
	}
	const rxBytes, rxPackets, txPackets = 0, 1, 9 // columns of net/dev
	// Exclude loopback traffic. The IP counters include each loopback packet twice, as sent and as received. The
	// loopback device counts the same packet once, without a link header.
	c.bytes = named("IpExt", "InOctets") + named("IpExt", "OutOctets") - 2*cell("lo", 0, rxBytes)
	c.packets = cell(device, 0, rxPackets) + cell(device, 0, txPackets)
	c.connections = named("Tcp", "CurrEstab")
	c.privateKB = cell("RssAnon", 0, 0)
	return c, err
}

// cpuTime returns the CPU time of a process. It reads the process's CPU clock, as clock_getcpuclockid(3) does, because
// /proc has a resolution of only 10 ms.
func cpuTime(pid int) (time.Duration, error) {
	const schedulerClock = 2
	var t unix.Timespec
	if err := unix.ClockGettime(int32(^pid<<3|schedulerClock), &t); err != nil {
		return 0, fmt.Errorf("read CPU clock of process %d: %w", pid, err)
	}
	return time.Duration(t.Nano()), nil
}
