package history

import (
	"bufio"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"sync"
	"time"
)

// Record is one action or observation. Exactly one of its pointer fields is set.
type Record struct {
	At time.Duration `json:"at"` // time since the start of the run; for an operation, its completion time

	Fault      *Fault             `json:"fault,omitempty"`
	Op         *Op                `json:"op,omitempty"`
	Launch     *Launch            `json:"launch,omitempty"`
	Kill       *Kill              `json:"kill,omitempty"`
	Status     *Status            `json:"status,omitempty"`
	Subscribed *Subscribed        `json:"subscribed,omitempty"`
	Offered    *Offered           `json:"offered,omitempty"`
	Sight      *LeaderObservation `json:"sight,omitempty"`
	Load       *Load              `json:"load,omitempty"`
	Died       *Died              `json:"died,omitempty"`
	Run        *Run               `json:"run,omitempty"`
	Stuck      *Stuck             `json:"stuck,omitempty"`
	Request    *Request           `json:"request,omitempty"`
	Note       *WorkloadEvent     `json:"note,omitempty"`
}

// Fault records the start or the end of a fault.
type Fault struct {
	Kind  string `json:"kind"`
	Nodes []int  `json:"nodes,omitempty"`
	Over  bool   `json:"over,omitempty"`
	Err   string `json:"err,omitempty"` // set if the fault could not be injected

	Restored *Restored `json:"restored,omitempty"` // set at the end of a restore

	// Simulated round-trip time between the two closest nodes that the fault does not affect.
	Trip time.Duration `json:"trip,omitempty"`
}

// Restored describes the restore of a snapshot. The snapshot was saved at some time between From and To. Back is the
// earliest time at which the restored state can have been read.
type Restored struct {
	From time.Duration `json:"from"`
	To   time.Duration `json:"to"`
	Back time.Duration `json:"back"`
}

// Op is an operator's read or write of one key in the replicated state. Every write uses a unique value. The value 0
// means that the key was never written.
type Op struct {
	Key   string        `json:"key"`
	Write bool          `json:"write,omitempty"`
	Value int64         `json:"value"` // the value written or read
	Node  int           `json:"node"`
	Call  time.Duration `json:"call"`            // request time; Record.At is the response time
	Err   string        `json:"err,omitempty"`   // set if the outcome is unknown; such a read is ignored
	No    bool          `json:"no,omitempty"`    // the call was rejected and changed nothing
	Fresh bool          `json:"fresh,omitempty"` // the read must return the current value
}

// Launch records a request to launch a task.
type Launch struct {
	Task     string `json:"task"`
	Host     string `json:"host"`
	Want     string `json:"want"`           // expected terminal state if the task is not killed; "" if it never exits
	Accepted bool   `json:"accepted"`       // the ACCEPT call returned 202
	Err      string `json:"err,omitempty"`  // the call failed, but may have taken effect
	Call     int64  `json:"call,omitempty"` // request time in ns since the start of the run
}

// Kill records a request to kill a task, whether or not the call succeeded.
type Kill struct {
	Task string `json:"task"`
}

// Status records a status update that a framework received.
type Status struct {
	Task    string `json:"task"`
	State   string `json:"state"`
	Agent   bool   `json:"agent,omitempty"`  // the update comes from the agent's update stream
	UUID    string `json:"uuid,omitempty"`   // identifies the update
	Reason  string `json:"reason,omitempty"` // Mesos reason name
	Message string `json:"message,omitempty"`
	End     bool   `json:"end,omitempty"` // the state is terminal
}

// Subscribed records that a framework subscribed or resubscribed.
type Subscribed struct {
	Framework string `json:"framework"`
	Node      string `json:"node"`
}

// Offered records a framework's first offer from a new leader.
type Offered struct {
	Framework string `json:"framework"`
	Master    string `json:"master"` // identifies the leader's term
}

// LeaderObservation records which node was the leader according to one observed node.
type LeaderObservation struct {
	Node   int    `json:"node"`
	Life   int    `json:"life"` // number of times that the node has been restarted
	Leader string `json:"leader"`
	Leads  int    `json:"leads"` // index of the leader node; -1 if the queried node does not know the leader's name
	Term   uint64 `json:"term"`
}

// Load records an agent's total, allocated and offered resources as reported by one node.
type Load struct {
	Node      int              `json:"node"`
	Agent     string           `json:"agent"`
	Total     map[string]int64 `json:"total"` // in thousandths
	Allocated map[string]int64 `json:"allocated"`
	Offered   map[string]int64 `json:"offered"`
}

// Died records that a daemon exited on its own.
type Died struct {
	Node int    `json:"node"`
	Full bool   `json:"full,omitempty"` // the daemon's disk was full when it exited
	Last string `json:"last,omitempty"` // last lines of the daemon's log
}

// Run records how many times a task was started, according to the task's own log. These records are collected after the
// faults have ended.
type Run struct {
	Task  string `json:"task"`
	Times int    `json:"times"`
}

// Stuck records something that failed to recover after all faults had ended.
type Stuck struct {
	What string `json:"what"`
}

// Log collects records. It is safe for concurrent use.
type Log struct {
	mu      sync.Mutex
	begin   time.Time
	records []Record
	out     *json.Encoder
	err     error
}

// NewLog returns a Log whose clock starts now and that also writes each record to out.
func NewLog(out io.Writer) *Log {
	return &Log{begin: time.Now(), out: json.NewEncoder(out)}
}

// Now returns the time since the Log was created.
func (l *Log) Now() time.Duration { return time.Since(l.begin) }

// Elapsed converts t to the time since the Log was created.
func (l *Log) Elapsed(t time.Time) time.Duration { return max(0, t.Sub(l.begin)) }

// Add timestamps a record and appends it.
func (l *Log) Add(r Record) {
	l.mu.Lock()
	defer l.mu.Unlock()
	r.At = l.Now()
	l.records = append(l.records, r)
	l.err = errors.Join(l.err, l.out.Encode(r))
}

// Records returns a copy of all records, and any errors from writing them.
func (l *Log) Records() ([]Record, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return append([]Record{}, l.records...), l.err
}

// Read parses the output of a Log.
func Read(in io.Reader) ([]Record, error) {
	var out []Record
	d := json.NewDecoder(bufio.NewReader(in))
	for {
		var r Record
		err := d.Decode(&r)
		if errors.Is(err, io.EOF) {
			return out, nil
		}
		if err != nil {
			return nil, fmt.Errorf("record %d: %w", len(out)+1, err)
		}
		out = append(out, r)
	}
}
