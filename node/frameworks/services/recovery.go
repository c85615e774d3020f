package services

import (
	"cmp"
	"encoding/json"
	"maps"
	"slices"
	"strings"
	"time"

	"muster/node/frameworks/app"
	"muster/node/frameworks/placement"
	"muster/offers/registry"
	"muster/offers/timers"
)

// A recovered state can be older than what the nodes run and hold. The scheduler records each node's inventory once
// (survey.go), adopts what is provably current (adopt.go), and reports the rest (differences.go). See DESIGN.md.

const (
	recoveryKey  = "recovery"
	surveyKeys   = recoveryKey + "/node/"     // followed by the peer ID
	sightingKeys = recoveryKey + "/instance/" // followed by the instance ID
	recoveredKey = "recovered"                // the time of the last recovery that has expired
)

const (
	// discoveryPeriod is how long a recovery waits for nodes that have joined since the state was saved.
	discoveryPeriod = 30 * time.Second
	// recountInterval is how often the differences are counted while some are open.
	recountInterval = 15 * time.Second
	// recoveryPeriod is how long a recovery without open differences still examines the nodes that return.
	recoveryPeriod = 14 * 24 * time.Hour
)

// recovery is the stored state of a disaster recovery.
type recovery struct {
	Time       time.Time       `json:"time" since:"4"`
	Version    string          `json:"version"`   // the latest version in the recovered state
	Framework  string          `json:"framework"` // the framework ID in the recovered state
	Discovered bool            `json:"discovered,omitempty"`
	Held       []HeldOperation `json:"held,omitempty"`
	// OtherFrameworks have tasks of services, which this scheduler can neither adopt nor stop.
	OtherFrameworks []string `json:"otherFrameworks,omitempty"`
	// RetentionHeld lists the services whose old backups are not deleted. Their backup.keep may have been raised since.
	RetentionHeld []string `json:"retentionHeld,omitempty"`
	// Unfinished holds the indexes of each one-time service that may have completed since. See completion.go.
	Unfinished map[string][]int `json:"unfinished,omitempty" since:"4"`
	// Readmitted lists the peer IDs that awaitReadmittedWorkers has added, so that a user's discard lasts.
	Readmitted []string `json:"readmitted,omitempty" since:"4"`

	awaited   map[string]*surveyedNode        // by peer ID
	surveyed  map[string]bool                 // by peer ID
	sightings map[string]map[string]*sighting // by service and instance ID
	read      int                             // number of inventories read in this term
	open      int                             // number of open differences at the last count
	leading   time.Time                       // when this scheduler first ran
	timer     *timers.Timer

	prunedLayers map[string]bool // IDs of the writable layers whose records were deleted in this term
}

// surveyedNode is the stored record of a node that has reported its inventory, or is expected to.
type surveyedNode struct {
	Host     string `json:"host,omitempty"`
	Agent    string `json:"agent,omitempty"`
	Reported bool   `json:"reported,omitempty"`
}

func newRecovery() *recovery {
	return &recovery{
		awaited: map[string]*surveyedNode{}, surveyed: map[string]bool{}, sightings: map[string]map[string]*sighting{},
		Unfinished: map[string][]int{}, prunedLayers: map[string]bool{},
	}
}

// Recovering reports whether the scheduler of a state needs Policy.Inventories.
func Recovering(state *registry.State) bool { return state.Entry(Store, recoveryKey) != nil }

// Recover returns the writes that prepare a recovered state for its first leader. The operations in held belong to
// other stores, and are only listed.
func Recover(now time.Time, state *registry.State, held []HeldOperation) ([]*registry.Entry, error) {
	s, err := New([32]byte{}, state.Entries(Store), placement.Policy{})
	if err != nil {
		return nil, err
	}
	r := newRecovery()
	r.Time, r.Version, r.Framework = now, app.Timestamp(s.last), string(state.Entry(Store, "framework"))
	awaited := map[string]*surveyedNode{}
	if earlier := s.recovery; earlier != nil {
		r.Held, awaited = earlier.Held, earlier.awaited
		s.endRecovery()
	}
	s.recovery = r
	for _, h := range held {
		r.hold(h)
	}
	s.holdOperations()
	for _, a := range state.Agents() {
		if a.GetStatus() != registry.Agent_GONE {
			info := a.GetInfo()
			awaited[a.GetPeerId()] = &surveyedNode{Host: info.GetHostname(), Agent: info.GetId().GetValue()}
		}
	}
	for peer, n := range awaited {
		s.write(surveyKeys+peer, n)
	}
	for _, i := range s.tasks {
		if i.Staged.After(now) { // a later time would mean that the instance was launched after the recovery
			i.Staged = now
			s.storeInstance(i)
		}
		if i.resident() && i.Agent != unknownAgent {
			s.storeSighting(&sighting{Instance: i, Peer: state.Agent(i.Agent).GetPeerId(), Verdict: unreported})
		}
	}
	s.write(recoveryKey, r)
	writes, _, _ := s.TakeOutput()
	return writes, nil
}

func (s *Scheduler) loadRecovery(key string, value []byte) error {
	s.recovery = cmp.Or(s.recovery, newRecovery())
	switch r := s.recovery; {
	case strings.HasPrefix(key, surveyKeys):
		n := &surveyedNode{}
		err := json.Unmarshal(value, n)
		if peer := key[len(surveyKeys):]; n.Reported {
			r.surveyed[peer] = true
		} else {
			r.awaited[peer] = n
		}
		return err
	case strings.HasPrefix(key, sightingKeys):
		f := &sighting{Instance: &Instance{}}
		if err := json.Unmarshal(value, f); err != nil {
			return err
		}
		s.indexSighting(f)
		return nil
	default:
		return json.Unmarshal(value, r)
	}
}

// incomplete reports whether a node that has not reported yet may have newer instances.
func (r *recovery) incomplete() bool { return !r.Discovered || len(r.awaited) > 0 }

// advanceRecovery must run before any event is handled, because an agent's events follow its registration.
func (s *Scheduler) advanceRecovery(now time.Time) {
	r := s.recovery
	if r == nil {
		return
	}
	if s.policy.Inventories != nil {
		for all := s.policy.Inventories(); r.read < len(all); r.read++ {
			if s.survey(now, all[r.read]); r.open == 0 { // do not wait an hour for the next count
				s.timers.Stop(r.timer)
				r.timer = s.timers.Schedule(now.Add(agentPollInterval), func() { r.timer = nil })
			}
		}
	}
	if r.leading.IsZero() || r.leading.After(now) {
		r.leading = now
		s.timers.Stop(r.timer)
	} else if r.timer != nil {
		return
	}
	s.awaitReadmittedWorkers()
	if !r.Discovered && now.Sub(r.leading) >= discoveryPeriod {
		r.Discovered = true
		s.write(recoveryKey, r)
		s.reconsiderServices()
	}
	s.stopAwaitingGoneNodes()
	r.open = len(slices.DeleteFunc(s.Differences(nil), func(d Difference) bool { return !d.Open() }))
	interval := time.Hour
	switch {
	case r.incomplete():
		interval = agentPollInterval
	case r.open > 0:
		interval = recountInterval
	case now.Sub(r.Time) > recoveryPeriod:
		s.recovered = r.Time
		s.write(recoveredKey, r.Time)
		s.endRecovery()
		return
	}
	r.timer = s.timers.Schedule(now.Add(interval), func() { r.timer = nil })
}

// awaitReadmittedWorkers waits for the workers that have joined since the state was saved. They may be unable to report
// their volumes until an admin accepts them, which can take longer than discoveryPeriod.
func (s *Scheduler) awaitReadmittedWorkers() {
	if s.policy.ReadmittedWorkers == nil {
		return
	}
	r, names := s.recovery, s.policy.ReadmittedWorkers()
	before := len(r.Readmitted)
	for _, peer := range slices.Sorted(maps.Keys(names)) {
		if !r.surveyed[peer] && !slices.Contains(r.Readmitted, peer) {
			r.Readmitted, r.awaited[peer] = append(r.Readmitted, peer), &surveyedNode{Host: names[peer]}
			s.write(surveyKeys+peer, r.awaited[peer])
		}
	}
	if len(r.Readmitted) > before {
		s.write(recoveryKey, r)
	}
}

func (s *Scheduler) goneAgents() map[string]bool {
	gone := map[string]bool{}
	if s.policy.Agents != nil {
		for _, a := range s.policy.Agents() {
			if a.GetStatus() == registry.Agent_GONE {
				gone[a.GetInfo().GetId().GetValue()] = true
			}
		}
	}
	return gone
}

func (s *Scheduler) stopAwaitingGoneNodes() {
	gone := s.goneAgents()
	for peer, n := range s.recovery.awaited {
		// A readmitted worker has no agent that could be marked as gone.
		if gone[n.Agent] || n.Agent == "" && s.policy.IsRemoved != nil && s.policy.IsRemoved(peer) {
			s.stopAwaiting(peer)
		}
	}
}

// stopAwaiting continues without a node. It is still surveyed if it returns.
func (s *Scheduler) stopAwaiting(peer string) {
	delete(s.recovery.awaited, peer)
	s.write(surveyKeys+peer, nil)
	s.reconsiderServices()
}

// reconsiderServices is called when a reason to hold an instance may have ended.
func (s *Scheduler) reconsiderServices() {
	for id := range s.services {
		s.changed[id] = true
		delete(s.starting, id) // discards the refusals, and revives the offers
	}
	s.emit(Event{VolumeWork: true})
}

func (s *Scheduler) endRecovery() {
	r := s.recovery
	for _, peer := range slices.AppendSeq(slices.Collect(maps.Keys(r.awaited)), maps.Keys(r.surveyed)) {
		s.write(surveyKeys+peer, nil)
	}
	for _, sightings := range r.sightings {
		for id := range sightings {
			s.write(sightingKeys+id, nil)
		}
	}
	s.write(recoveryKey, nil)
	s.recovery = nil
}

// lastIncarnation returns a number that no task of an instance has exceeded. A recovered record lacks the later tasks,
// whose IDs must not be used again. An instance is launched less than once a second, so the time is an upper bound.
func (s *Scheduler) lastIncarnation(i *Instance) int {
	_, n := placement.SplitTaskID(i.Task)
	recovered := s.recovered
	if s.recovery != nil {
		recovered = s.recovery.Time
	}
	if !recovered.IsZero() && !i.Staged.After(recovered) {
		return max(n, int(recovered.Unix()))
	}
	return n
}
