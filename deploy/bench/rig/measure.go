package main

import (
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"
)

// measurement is one result. The file that -o writes is a list of them.
type measurement struct {
	Name  string  `json:"name"` // has the form "phase/quantity"
	Value float64 `json:"value"`
	Unit  string  `json:"unit"`
}

// record stores and prints a result of the running phase.
func (r *rig) record(name string, value float64, unit string) {
	m := measurement{r.phase + "/" + name, value, unit}
	r.measurements = append(r.measurements, m)
	fmt.Printf("%-44s %10.3f %s\n", m.Name, m.Value, m.Unit)
}

// recorded returns a result of the running phase, or 0 if there is none.
func (r *rig) recorded(name string) float64 {
	for _, m := range slices.Backward(r.measurements) {
		if m.Name == r.phase+"/"+name {
			return m.Value
		}
	}
	return 0
}

// usage is the resource usage of one or more processes.
type usage struct {
	cpu     time.Duration
	memory  float64 // resident bytes
	sockets int     // connections and listeners
}

// samples holds the usage of processes by their IDs.
type samples map[int]usage

// since returns the total usage of the given processes. The CPU time in the result is only what they have used since an
// earlier sample.
func (s samples) since(before samples, pids ...int) (sum usage) {
	for _, pid := range pids {
		sum.cpu += s[pid].cpu - before[pid].cpu
		sum.memory += s[pid].memory
		sum.sockets += s[pid].sockets
	}
	return sum
}

func (r *rig) hostPIDs() (pids []int) {
	for _, h := range r.hosts {
		pids = append(pids, h.cmd.Process.Pid)
	}
	return pids
}

func (r *rig) allPIDs() []int {
	pids := r.hostPIDs()
	for _, d := range r.voters.Running() {
		pids = append(pids, d.PID())
	}
	return pids
}

// sampleAll returns the resource usage of all running voters and of the processes that host the workers.
func (r *rig) sampleAll() (samples, error) {
	if err := r.checkHosts(); err != nil {
		return nil, err
	}
	all := samples{}
	for _, pid := range r.allPIDs() {
		u, err := readUsage(pid)
		if err != nil {
			return nil, err
		}
		all[pid] = u
	}
	return all, nil
}

// clockTick is the unit of CPU time in /proc.
const clockTick = 10 * time.Millisecond

// readStat is readUsage without the sockets, which are slow to count.
func readStat(pid int) (u usage, err error) {
	dir := "/proc/" + strconv.Itoa(pid)
	text, err := os.ReadFile(dir + "/stat")
	if err != nil {
		return u, err
	}
	// The fields follow the command name, which may contain any character. See proc_pid_stat(5).
	fields := strings.Fields(string(text[strings.LastIndexByte(string(text), ')')+1:]))
	if len(fields) < 22 {
		return u, fmt.Errorf("%s/stat is too short: %q", dir, text)
	}
	var user, system, pages int64
	if _, err := fmt.Sscan(fields[11]+" "+fields[12]+" "+fields[21], &user, &system, &pages); err != nil {
		return u, fmt.Errorf("%s/stat: %w", dir, err)
	}
	u.cpu, u.memory = time.Duration(user+system)*clockTick, float64(pages)*float64(os.Getpagesize())
	return u, nil
}

func readUsage(pid int) (usage, error) {
	u, err := readStat(pid)
	if err != nil {
		return u, err
	}
	dir := "/proc/" + strconv.Itoa(pid)
	files, err := os.ReadDir(dir + "/fd")
	for _, f := range files {
		// Readlink fails if the process has closed the file since the directory was listed.
		if target, err := os.Readlink(dir + "/fd/" + f.Name()); err == nil && strings.HasPrefix(target, "socket:") {
			u.sockets++
		}
	}
	return u, err
}
