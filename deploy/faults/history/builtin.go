package history

// Request is a user's request to a built-in scheduler.
type Request struct {
	Err string `json:"err,omitempty"` // it failed, and may or may not have taken effect
}

// Note is an event in the life of a service or job. Notes are collected at the end of a run. They are in order, but
// their records do not have the time of the event.
type Note struct {
	Event string `json:"event"`
	Owner string `json:"owner,omitempty"` // ID of the service or job
	Key   string `json:"key,omitempty"`   // index of the instance ("-" if it has none), or ID of the run
	Mark  string `json:"mark,omitempty"`  // the data in the instance's volume
}

// The events of notes. All but Succeeded and MachinesLost are reported by the tasks themselves.
const (
	Mounted      = "mounted"       // an instance has started and has read its volume
	Started      = "started"       // the task of a run has started
	Finished     = "finished"      // the task of a run has done its work
	Succeeded    = "succeeded"     // the scheduler lists a run as successful
	MachinesLost = "machines-lost" // all disks are lost, and the cluster returns to a snapshot
)

// The jobs of the workload. None of them is restarted after a failure.
const (
	ParentJob    = "parent"    // runs on request
	ChildJob     = "child"     // job that depends on ParentJob
	ScheduledJob = "scheduled" // runs every minute
)
