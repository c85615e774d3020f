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

// Record is one thing that was done or seen; one of its pointers is set.
type Record struct {
	At time.Duration `json:"at"` // since the beginning; of what took time: its end

	Fault      *Fault      `json:"fault,omitempty"`
	Op         *Op         `json:"op,omitempty"`
	Launch     *Launch     `json:"launch,omitempty"`
	Kill       *Kill       `json:"kill,omitempty"`
	Status     *Status     `json:"status,omitempty"`
	Subscribed *Subscribed `json:"subscribed,omitempty"`
	Offered    *Offered    `json:"offered,omitempty"`
	Sight      *Sight      `json:"sight,omitempty"`
	Load       *Load       `json:"load,omitempty"`
	Died       *Died       `json:"died,omitempty"`
	Run        *Run        `json:"run,omitempty"`
	Stuck      *Stuck      `json:"stuck,omitempty"`
	Request    *Request    `json:"request,omitempty"`
	Note       *Note       `json:"note,omitempty"`
}

// Fault begins or ends.
type Fault struct {
	Kind  string `json:"kind"`
	Nodes []int  `json:"nodes,omitempty"`
	Over  bool   `json:"over,omitempty"`
	Err   string `json:"err,omitempty"` // it could not be made

	Restored *Restored `json:"restored,omitempty"` // at the end of a restore

	Trip time.Duration `json:"trip,omitempty"` // there and back between the nearest two of the nodes that it leaves alone, where they are far
}

// Restored is which registry a restore brought back: one that was saved after From and before To. Nobody has read it before Back.
type Restored struct {
	From time.Duration `json:"from"`
	To   time.Duration `json:"to"`
	Back time.Duration `json:"back"`
}

// Op is an operator's call about one key of the registry. A value of 0 is that of a
// key which was never written; written values differ from each other.
type Op struct {
	Key   string        `json:"key"`
	Write bool          `json:"write,omitempty"`
	Value int64         `json:"value"` // what was written, or read
	Node  int           `json:"node"`
	Call  time.Duration `json:"call"`            // when it was made; its record is of when it was answered
	Err   string        `json:"err,omitempty"`   // nobody knows what became of it; of a read: it says nothing
	No    bool          `json:"no,omitempty"`    // it was refused, and has changed nothing
	Fresh bool          `json:"fresh,omitempty"` // a read that must tell what is so when it is made
}

// Launch is a task that was asked for.
type Launch struct {
	Task     string `json:"task"`
	Host     string `json:"host"`
	Want     string `json:"want"`           // how it ends if nobody kills it: a TaskState, or "" if it does not end
	Accepted bool   `json:"accepted"`       // the ACCEPT was answered 202
	Err      string `json:"err,omitempty"`  // it was not, and may have been taken
	Call     int64  `json:"call,omitempty"` // in ns since the beginning
}

// Kill is that a task was to be killed, whether the call was answered or not.
type Kill struct {
	Task string `json:"task"`
}

// Status is what a framework was told of a task.
type Status struct {
	Task    string `json:"task"`
	State   string `json:"state"`
	Agent   bool   `json:"agent,omitempty"`  // it is the agent that says so, in its stream of updates
	UUID    string `json:"uuid,omitempty"`   // of the update
	Reason  string `json:"reason,omitempty"` // as Mesos names it
	Message string `json:"message,omitempty"`
	End     bool   `json:"end,omitempty"` // the state is terminal
}

// Subscribed is that a framework has a session (again).
type Subscribed struct {
	Framework string `json:"framework"`
	Node      string `json:"node"`
}

// Offered is that a framework has its first offer of a leader.
type Offered struct {
	Framework string `json:"framework"`
	Master    string `json:"master"` // one leadership
}

// Sight is who leads as one node knows it.
type Sight struct {
	Node   int    `json:"node"`
	Life   int    `json:"life"` // how often the node was started before
	Leader string `json:"leader"`
	Leads  int    `json:"leads"` // the same as a node, -1 if the one that is asked does not know its name
	Term   uint64 `json:"term"`
}

// Load is what an agent is believed to have and to have given away, as a node tells.
type Load struct {
	Node      int              `json:"node"`
	Agent     string           `json:"agent"`
	Total     map[string]int64 `json:"total"` // thousandths
	Allocated map[string]int64 `json:"allocated"`
	Offered   map[string]int64 `json:"offered"`
}

// Died is a daemon that ended by itself.
type Died struct {
	Node int    `json:"node"`
	Full bool   `json:"full,omitempty"` // its disk was full then
	Last string `json:"last,omitempty"` // the end of its log
}

// Run is how often a task has run, as it has noted itself; seen at the end.
type Run struct {
	Task  string `json:"task"`
	Times int    `json:"times"`
}

// Stuck is what should have happened after all faults were over, and did not.
type Stuck struct {
	What string `json:"what"`
}

// Log collects records from any goroutine.
type Log struct {
	mu      sync.Mutex
	begin   time.Time
	records []Record
	out     *json.Encoder
	err     error
}

// NewLog begins now, and writes each record to out too.
func NewLog(out io.Writer) *Log {
	return &Log{begin: time.Now(), out: json.NewEncoder(out)}
}

// Now is the time since the beginning.
func (l *Log) Now() time.Duration { return time.Since(l.begin) }

// When is a moment as records tell it.
func (l *Log) When(t time.Time) time.Duration { return max(0, t.Sub(l.begin)) }

// Add stamps a record and keeps it.
func (l *Log) Add(r Record) {
	l.mu.Lock()
	defer l.mu.Unlock()
	r.At = l.Now()
	l.records = append(l.records, r)
	l.err = errors.Join(l.err, l.out.Encode(r))
}

// Records returns all of them, and whether one could not be written.
func (l *Log) Records() ([]Record, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return append([]Record{}, l.records...), l.err
}

// Read reads what a Log has written.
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
