package status

// Status describes the state of a companion process.
type Status struct {
	Running  bool   `json:"running"`
	PID      int    `json:"pid,omitempty"`
	Restarts int    `json:"restarts"`        // how often the process has exited since the daemon started
	Error    string `json:"error,omitempty"` // why the process is not running, or could not be replaced

	Starting bool `json:"-"` // a new process is not ready yet; Running and PID describe the previous one
}
