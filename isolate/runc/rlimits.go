package runc

import (
	"fmt"
	"slices"

	"golang.org/x/sys/unix"

	"muster/isolate"
	"muster/isolate/runc/state"
	"muster/offers/mesos"
)

// rlimitNumbers maps Mesos's rlimit types to the kernel's resource numbers.
// Linux: include/uapi/asm-generic/resource.h.
var rlimitNumbers = map[mesos.RLimitInfo_RLimit_Type]int{
	mesos.RLimitInfo_RLimit_RLMT_CPU: 0, mesos.RLimitInfo_RLimit_RLMT_FSIZE: 1,
	mesos.RLimitInfo_RLimit_RLMT_DATA: 2, mesos.RLimitInfo_RLimit_RLMT_STACK: 3,
	mesos.RLimitInfo_RLimit_RLMT_CORE: 4, mesos.RLimitInfo_RLimit_RLMT_RSS: 5,
	mesos.RLimitInfo_RLimit_RLMT_NPROC: 6, mesos.RLimitInfo_RLimit_RLMT_NOFILE: 7,
	mesos.RLimitInfo_RLimit_RLMT_MEMLOCK: 8, mesos.RLimitInfo_RLimit_RLMT_AS: 9,
	mesos.RLimitInfo_RLimit_RLMT_LOCKS: 10, mesos.RLimitInfo_RLimit_RLMT_SIGPENDING: 11,
	mesos.RLimitInfo_RLimit_RLMT_MSGQUEUE: 12, mesos.RLimitInfo_RLimit_RLMT_NICE: 13,
	mesos.RLimitInfo_RLimit_RLMT_RTPRIO: 14, mesos.RLimitInfo_RLimit_RLMT_RTTIME: 15,
}

// rlimits converts the requested rlimits. It rejects those that this process cannot set or that the container may not
// have.
func rlimits(info *mesos.RLimitInfo, held, bounding capabilities) ([]state.Rlimit, error) {
	var out []state.Rlimit
	seen := make(map[int]bool)
	for i, l := range info.GetRlimits() {
		refuse := func(format string, args ...any) error {
			return fmt.Errorf("%w: rlimit_info.rlimits[%d]: %s: %s", isolate.ErrStart, i, l.GetType(), fmt.Sprintf(format, args...))
		}
		number, ok := rlimitNumbers[l.GetType()]
		switch {
		case !ok:
			return nil, refuse("no such limit")
		case seen[number]:
			return nil, refuse("is given twice")
		case (l.Soft == nil) != (l.Hard == nil):
			return nil, refuse("needs both soft and hard, or neither for no limit")
		}
		seen[number] = true
		r := state.Rlimit{Resource: number, Soft: unix.RLIM_INFINITY, Hard: unix.RLIM_INFINITY}
		if l.Soft != nil {
			r.Soft, r.Hard = l.GetSoft(), l.GetHard()
		}
		if r.Soft > r.Hard {
			return nil, refuse("soft limit %d exceeds hard limit %d", r.Soft, r.Hard)
		}
		if l.GetType() == mesos.RLimitInfo_RLimit_RLMT_RTPRIO && r.Hard > 0 && !bounding.has(unix.CAP_SYS_NICE) {
			// A real-time process is exempt from CPU limits and can starve everything else.
			return nil, refuse("requires the capability SYS_NICE")
		}
		var own unix.Rlimit
		if err := unix.Getrlimit(number, &own); err != nil {
			return nil, refuse("%v", err)
		}
		if r.Hard > own.Max && !held.has(unix.CAP_SYS_RESOURCE) {
			return nil, refuse("hard limit exceeds the daemon's own hard limit of %d", own.Max)
		}
		out = append(out, r)
	}
	return out, nil
}

// withHighFileLimit adds Docker's limit on open files, as far as this process's hard limit allows, unless limits
// already has one. The inherited soft limit is usually 1024.
func withHighFileLimit(limits []state.Rlimit) ([]state.Rlimit, error) {
	if slices.ContainsFunc(limits, func(r state.Rlimit) bool { return r.Resource == unix.RLIMIT_NOFILE }) {
		return limits, nil
	}
	var own unix.Rlimit
	if err := unix.Getrlimit(unix.RLIMIT_NOFILE, &own); err != nil {
		return nil, fmt.Errorf("read the limit on open files: %w", err)
	}
	n := min(own.Max, 1<<20)
	return append(limits, state.Rlimit{Resource: unix.RLIMIT_NOFILE, Soft: n, Hard: n}), nil
}
