package history

// Request is a user's request to a built-in scheduler.
type Request struct {
	Err string `json:"err,omitempty"` // set if the request failed; it may still have taken effect
}

// WorkloadEvent is an event in the life of a service or job. Notes are collected at the end of a fault run, in the
// order in which the events happened. The time in a note's Record is the time of collection, not of the event.
type WorkloadEvent struct {
	Event string `json:"event"`
	Owner string `json:"owner,omitempty"` // ID of the service or job
	Key   string `json:"key,omitempty"`   // index of the instance ("-" if it has none), or ID of the run
	Mark  string `json:"mark,omitempty"`  // the data in the instance's volume
}

// Values of Note.Event. All events except Succeeded and MachinesLost are reported by the tasks themselves.
const (
	Mounted      = "mounted"       // a service instance has started and read its volume
	Duplicate    = "duplicate"     // a service instance has started while another process was using its data
	Started      = "started"       // the task of a job run has started
	Finished     = "finished"      // the task of a job run has finished its work
	Succeeded    = "succeeded"     // the scheduler lists a job run as successful
	MachinesLost = "machines-lost" // all disks were destroyed, and the cluster is restored from a snapshot
)

// The IDs of the jobs that the workload runs. Failed runs of these jobs are not restarted.
const (
	ParentJob    = "parent"    // runs on request
	ChildJob     = "child"     // job that depends on ParentJob
	ScheduledJob = "scheduled" // runs every minute
)
