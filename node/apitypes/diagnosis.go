package apitypes

import (
	"time"
)

// Routes of a node's agent API, which any node proxies.
const (
	DoctorPath      = "/muster/v1/diagnosis/doctor"
	DaemonLogPath   = "/muster/v1/diagnosis/log"
	RepairPath      = "/muster/v1/diagnosis/repair"
	SystemPath      = "/muster/v1/diagnosis/system"
	ShellPath       = "/muster/v1/diagnosis/shell"
	PortForwardPath = "/muster/v1/port-forward"
)

// FailuresPath lists TaskFailures, oldest first.
const FailuresPath = "/muster/v1/task-failures"

// TaskFailure is a failed task with the end of its output.
type TaskFailure struct {
	Framework string    `json:"framework_id"`
	Task      string    `json:"task_id"`
	Node      string    `json:"node"`
	Time      time.Time `json:"time"`
	Message   string    `json:"message"`
	Stdout    []byte    `json:"stdout,omitempty"` // the output is included only if the query names the task
	Stderr    []byte    `json:"stderr,omitempty"`
}

// Repair is the response of RepairPath.
type Repair struct {
	Steps []string `json:"steps"` // sentences for the admin
}
