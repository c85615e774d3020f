package apitypes

import (
	"encoding/json"
	"time"

	"muster/p2p/identity"
)

// UsageView is the response of GET /muster/v1/usage: the resource usage of this node's tasks.
type UsageView struct {
	Node   string      `json:"node"`
	Source string      `json:"source"` // ebpf or cgroup
	Tasks  []TaskUsage `json:"tasks"`

	Machine *MachineUsage `json:"machine,omitempty"` // only with the query parameter machine=true
}

// MachineUsage is the current load of a node's whole machine, including the processes that are not tasks.
type MachineUsage struct {
	CPUs     int     `json:"cpus"`
	CPUsUsed float64 `json:"cpus_used"`
	Mem      uint64  `json:"mem_bytes"`
	MemUsed  uint64  `json:"mem_used_bytes"` // without the caches that the kernel can reclaim
}

// TaskUsage holds one task's counters since it started, and its rates over the last few seconds.
type TaskUsage struct {
	FrameworkID string    `json:"framework_id"`
	TaskID      string    `json:"task_id"`
	Pod         string    `json:"pod,omitempty"`   // the task's pod, if any; each pod also has a row of totals
	Group       string    `json:"group,omitempty"` // of the task's service, job or framework
	ContainerID string    `json:"container_id"`
	PID         int       `json:"pid"`
	At          time.Time `json:"at"`

	Revocable        bool    `json:"revocable,omitempty"` // the task runs on oversubscribed CPUs
	Batch            bool    `json:"batch,omitempty"`     // the task is in the batch CPU class
	CPUsAllocated    float64 `json:"cpus_allocated"`
	CPUs             float64 `json:"cpus"` // CPUs in use, averaged over the window
	CPUSeconds       float64 `json:"cpu_seconds"`
	WaitSeconds      float64 `json:"run_queue_seconds"`
	PreemptedSeconds float64 `json:"run_queue_for_others_seconds"` // part of WaitSeconds when other tasks used the CPUs
	Throttled        float64 `json:"throttled_seconds"`            // time throttled by the task's own CPU quota
	CPUsMinute       float64 `json:"cpus_minute"`                  // mean over the last minute
	CPUsMinuteMax    float64 `json:"cpus_minute_max"`              // highest 2-second mean in the last minute
	CPUsDayP99       float64 `json:"cpus_day_p99"`                 // 99th percentile of the day's 5-minute means
	CPUsDayMax       float64 `json:"cpus_day_max"`
	WaitP50          float64 `json:"run_queue_p50_ms"`
	WaitP99          float64 `json:"run_queue_p99_ms"`
	Switches         uint64  `json:"context_switches"`
	MinorFaults      uint64  `json:"minor_faults"`
	MajorFaults      uint64  `json:"major_faults"`

	MemAllocated  uint64 `json:"mem_allocated_bytes"`
	MemWorkingSet uint64 `json:"mem_working_set_bytes"`
	MemTotal      uint64 `json:"mem_total_bytes"`
	ReadBytes     uint64 `json:"read_bytes"`
	WriteBytes    uint64 `json:"write_bytes"`
	RxBytes       uint64 `json:"rx_bytes"`
	TxBytes       uint64 `json:"tx_bytes"`
	OOMKills      uint64 `json:"oom_kills"`
	Processes     uint64 `json:"processes"`
}

// AwaitedAgentsView is the response of GET /muster/v1/awaited. It lists the agents that have not re-registered since a
// leader failover, along with their last known tasks.
//
// The tasks are available only if the responding node was replicating the previous leader's view. That is usually true
// of the new leader; see maxNodesForViewRetention.
type AwaitedAgentsView struct {
	Node   string            `json:"node"`
	Agents []AwaitedAgent    `json:"agents"`
	Tasks  []json.RawMessage `json:"tasks"` // each is a v1 API Task
}

// AwaitedAgent describes an agent that has not re-registered yet, and the node that runs it.
type AwaitedAgent struct {
	ID       string          `json:"id"`
	Hostname string          `json:"hostname"`
	Node     string          `json:"node,omitempty"`
	Peer     identity.PeerID `json:"peer,omitempty"`
	Alive    bool            `json:"alive"` // the node is alive, so the agent should re-register soon
	LastSeen time.Time       `json:"last_seen,omitzero"`
}

// AcceptedVolume is the response of POST /muster/v1/disks/accept.
type AcceptedVolume struct {
	Node      string `json:"node"`
	Directory string `json:"directory"`
}
