package cgroup

import (
	"time"

	"muster/telemetry"
)

// CPU returns the CPU time that the kernel has accounted to the cgroup since its creation.
func (g *Group) CPU() (time.Duration, error) {
	var s telemetry.Sample
	var f fileReader
	g.readCPU(&f, &s)
	return s.CPU, g.checkComplete(&f)
}

// readCPU sets the CPU times in s and returns the parsed cgroup2 file cpu.stat. The kernel reports CPU time in that
// file even if no controller is enabled.
func (g *Group) readCPU(f *fileReader, s *telemetry.Sample) map[string]uint64 {
	stat := f.keyed(g.unified, "cpu.stat")
	if _, ok := stat["usage_usec"]; ok {
		s.CPU, s.CPUUser, s.CPUSys = micros(stat["usage_usec"]), micros(stat["user_usec"]), micros(stat["system_usec"])
		return stat
	}
	total, _ := f.number(g.cpuacct, "cpuacct.usage") // in nanoseconds
	user, _ := f.number(g.cpuacct, "cpuacct.usage_user")
	sys, _ := f.number(g.cpuacct, "cpuacct.usage_sys")
	s.CPU, s.CPUUser, s.CPUSys = time.Duration(total), time.Duration(user), time.Duration(sys)
	return stat
}

func (g *Group) readThrottling(stat map[string]uint64, s *telemetry.Sample) {
	s.Periods, s.ThrottledPeriods = stat["nr_periods"], stat["nr_throttled"]
	if g.v2 {
		s.Throttled = micros(stat["throttled_usec"])
	} else {
		s.Throttled = time.Duration(stat["throttled_time"])
	}
}

func micros(n uint64) time.Duration { return time.Duration(n) * time.Microsecond }
