package main

import (
	"fmt"
	"os"
	"strconv"
	"strings"

	"muster/telemetry"
)

// memoryVariable sets the limit for the resident memory of all voters and hosts, in GB. Unlike a flag, it also applies
// to `make bench`.
const memoryVariable = "RIG_MEMORY_GB"

// hostsMemoryShare is the part of the limit at which the hosts collect garbage more often.
const hostsMemoryShare = 0.75

// memoryLimit returns the limit in bytes.
func memoryLimit() (float64, error) {
	text := os.Getenv(memoryVariable)
	if text == "" {
		m, err := telemetry.ReadMachine(nil)
		return 0.9 * float64(m.MemAvailable), err
	}
	gigabytes, err := strconv.Atoi(text)
	if err != nil || gigabytes < 1 {
		return 0, fmt.Errorf("%s: %q is not a positive integer", memoryVariable, text)
	}
	return float64(gigabytes) * 1e9, nil
}

// checkMemory returns an error if the processes together exceed a limit in bytes.
func checkMemory(pids []int, limit float64) error {
	var total float64
	for _, pid := range pids {
		u, err := readStat(pid)
		if err != nil {
			return err
		}
		total += u.memory
	}
	if total > limit {
		return fmt.Errorf("the rig uses %.1f GB of memory: run fewer nodes, or raise %s from %.0f",
			total/1e9, memoryVariable, limit/1e9)
	}
	return nil
}

// readPeakMemory returns the highest resident memory of a process so far, in bytes.
func readPeakMemory(pid int) (float64, error) {
	status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
	if err != nil {
		return 0, err
	}
	_, rest, _ := strings.Cut(string(status), "VmHWM:")
	var kibibytes float64
	if _, err := fmt.Sscan(rest, &kibibytes); err != nil {
		return 0, fmt.Errorf("read the peak memory of process %d: %w", pid, err)
	}
	return kibibytes * 1024, nil
}
