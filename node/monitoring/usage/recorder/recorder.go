package recorder

import (
	"cmp"
	"encoding/json"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"

	"muster/isolate/lib/backoff"
	"muster/node/agent/state"
	"muster/node/frameworks/savings"
	"muster/offers/acl"
	"muster/offers/lib/recent"
	"muster/telemetry"
	"muster/telemetry/estimate"
	"muster/telemetry/workload"
)

// MaxWorkloads limits the histories on one node. A new one replaces the least recently active one of the group
// that has the most.
const MaxWorkloads = 1000

const mib = 1 << 20

// Meter is the part of telemetry.Monitor that a Recorder uses.
type Meter interface {
	Usage(id string) (telemetry.Usage, bool)
	telemetry.WaitCauseReader
}

// Recorder implements oversubscribe.Workloads. Observe and Prior must be called from one goroutine. Its other methods
// are safe for concurrent use.
type Recorder struct {
	meter      Meter
	log        *slog.Logger
	started    time.Time
	containers map[string]*container // by top-level container ID; owned by Observe
	capacity   workload.Resources    // of the node; owned by Observe
	revision   uint64                // of the agent's state that the previous two fields reflect; owned by Observe
	due        chan struct{}         // wakes Upload

	mu         sync.Mutex
	workloads  map[string]*record
	contention map[string]workload.Contention // by service; replaced, never modified
	schedule   schedule
}

// record is what a node knows about one workload. Its JSON form is stored.
type record struct {
	Days workload.History   `json:"days"` // of this node's instances; never empty
	Busy workload.BusySteps `json:"busy"`

	reported   workload.Day     // the peaks that last made a report due
	cluster    workload.Summary // of all instances, from the leader
	wantsPrior bool             // an instance has started since the leader was asked for cluster
	askedAt    time.Time
	urgent     bool // has a new instance or memory peak that the leader has not received
}

// New returns a Recorder without history.
func New(meter Meter, log *slog.Logger) *Recorder {
	return &Recorder{
		meter: meter, log: log, started: time.Now(), containers: map[string]*container{},
		due: make(chan struct{}, 1), workloads: map[string]*record{},
	}
}

// Observe records the usage since the last call, including the last moments of the tasks that have exited.
func (r *Recorder) Observe(now time.Time, agent *state.Agent) (recorded bool) {
	if agent.Revision == 0 || agent.Revision != r.revision {
		r.revision = agent.Revision
		r.trackContainers(agent)
		r.capacity = sizeOf(agent.Agent.GetResources())
	}
	contention := map[string]workload.Contention{}
	for id, c := range r.containers {
		isNew := c.last.At.IsZero()
		if usage, ok := r.measure(now, id, c); ok {
			r.record(now, c, usage, isNew)
			recorded = true
		}
		if usage, ok := c.measureExit(now); ok {
			r.record(now, c, usage, false)
			recorded = true
		}
		if usage, ok := c.measureEviction(now); ok {
			r.record(now, c, usage, false)
			recorded = true
		}
		if found, ok := c.detector.Current(); ok && !c.exited && found.Share > contention[c.workload].Share {
			contention[c.workload] = found
		}
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	changed := !maps.EqualFunc(contention, r.contention, func(a, b workload.Contention) bool { return a.Behind == b.Behind })
	r.contention, r.schedule.urgent = contention, r.schedule.urgent || changed
	if agent.Link.Registered && len(r.workloads) > 0 && r.schedule.isDue(agent.Term, len(contention) > 0) {
		backoff.Wake(r.due)
	}
	return recorded
}

func (r *Recorder) record(now time.Time, c *container, usage workload.Day, isNew bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	w := r.workloads[c.workload]
	if w == nil {
		r.makeRoom(now)
		w = &record{}
		r.workloads[c.workload] = w
	}
	if n := len(w.Days); n > 0 && w.Days[n-1].To < now.Truncate(24*time.Hour).Unix() { // an old peak may have expired
		w.Days = w.Days.Retained(now)
		w.reported = w.Days.Summary().Day
	}
	wanted := usage.PeakCPUs
	if usage.StarvedCPUs > 0 {
		wanted += c.demand.lostCPU / workload.Step.Seconds()
	}
	usage.BusyCPUs = w.Busy.Observe(now, wanted)
	w.Days.Add(usage)
	r.schedule.changed = true
	if usage.NeedsMoreMemory(w.reported) {
		w.reported, w.urgent = w.Days.Summary().Day, true
	}
	if isNew && time.Since(w.askedAt) > routineInterval {
		w.wantsPrior, w.urgent = true, true
	}
	r.schedule.urgent = r.schedule.urgent || w.urgent
}

func (r *Recorder) makeRoom(now time.Time) {
	lastActive := func(id string) int64 { days := r.workloads[id].Days; return days[len(days)-1].To }
	expiry := now.AddDate(0, 0, -workload.RetainedDays-1).Unix()
	maps.DeleteFunc(r.workloads, func(id string, _ *record) bool { return lastActive(id) < expiry })
	if len(r.workloads) >= MaxWorkloads {
		ids := slices.SortedFunc(maps.Keys(r.workloads), func(a, b string) int {
			return cmp.Compare(lastActive(a), lastActive(b))
		})
		kept := make(map[string]*record, MaxWorkloads)
		for _, id := range recent.Trim(ids, MaxWorkloads-1, acl.ConsumerOfID) {
			kept[id] = r.workloads[id]
		}
		r.workloads = kept
	}
}

// Prior returns the history of a container's workload. It uses this node's part until the leader has sent the whole.
func (r *Recorder) Prior(container string) estimate.Prior {
	r.mu.Lock()
	defer r.mu.Unlock()
	c := r.containers[container]
	if c == nil || c.workload == savings.OtherFrameworks || r.workloads[c.workload] == nil {
		return estimate.Prior{}
	}
	own, all := r.workloads[c.workload].Days.Summary(), r.workloads[c.workload].cluster
	cpus := max(own.MeanCPUs(), all.MeanCPUs())
	return estimate.Prior{
		Observed: time.Duration(max(own.ObservedSeconds, all.ObservedSeconds)) * time.Second,
		Mean:     estimate.Amounts{cpus, max(own.MeanMem(), all.MeanMem()) * mib},
		Peak:     estimate.Amounts{max(cpus, own.PeakCPUs, all.PeakCPUs), max(own.PeakMem, all.PeakMem) * mib},
	}
}

// MarshalBinary encodes the histories for the next daemon.
func (r *Recorder) MarshalBinary() ([]byte, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return json.Marshal(r.workloads)
}

// UnmarshalBinary restores the histories. It must be called before Observe.
func (r *Recorder) UnmarshalBinary(text []byte) error {
	var saved map[string]record
	if err := json.Unmarshal(text, &saved); err != nil {
		return err
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	for id, w := range saved {
		if len(w.Days) > 0 {
			r.workloads[id] = &w
		}
	}
	return nil
}
