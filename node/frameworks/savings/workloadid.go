package savings

import (
	"strings"

	"muster/node/frameworks/placement"
	"muster/offers/acl"
	"muster/offers/mesos"
)

// OtherFrameworks is the workload ID under which the revocable CPU time of all other tasks is recorded.
const OtherFrameworks = ""

// WorkloadOf returns the workload of a task. Other frameworks can choose any task ID.
func WorkloadOf(f *mesos.FrameworkInfo, task string) string {
	switch builtIn := f.GetPrincipal() == acl.BuiltInPrincipal; {
	case builtIn && f.GetName() == "marathon":
		return placement.ServiceOf(task)
	case builtIn && f.GetName() == "metronome":
		job, _, _ := strings.Cut(task, "_")
		return job
	}
	return OtherFrameworks
}

// IsService reports whether a workload is a service.
func IsService(id string) bool { return strings.HasPrefix(id, "/") }

// Visible reports whether a grant covers a workload.
func Visible(g acl.Grant, id string) bool { return g.Covers(id) || !IsService(id) && g.CoversJob(id) }
