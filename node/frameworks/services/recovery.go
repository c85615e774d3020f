package services

import (
	"cmp"
	"encoding/json"
	"maps"
	"slices"
	"strings"
	"time"

	"muster/node/frameworks/agents"
	"muster/node/frameworks/definition"
	"muster/node/frameworks/placement"
	"muster/node/frameworks/recovery"
	"muster/offers/lib/timers"
	"muster/offers/registry"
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

// recoverer stores the state of a recovery, and applies the decisions of package recovery.
type recoverer struct {
	*state
	images    *images
	current   *recovery.State // nil unless the state was recently recovered
	recovered time.Time       // see recoveredKey

	awaitTimer *timers.Timer // repeats the placement that awaitNodes has refused; nil if there is none
}

// recount is this term's progress in examining a recovery.
type recount struct {
	read    int       // number of inventories read
	open    int       // number of open differences at the last count
	leading time.Time // when this scheduler first ran
	timer   *timers.Timer
}

// Recovering reports whether the scheduler of a state needs Policy.Inventories.
func Recovering(state *registry.State) bool { return state.Entry(Store, recoveryKey) != nil }

// Recover returns the writes that prepare a recovered state for its first leader. The operations in held belong to
// other stores, and are only listed.
func Recover(now time.Time, state *registry.State, held []recovery.HeldOperation) ([]*registry.Entry, error) {
	s, err := New([32]byte{}, state.Entries(Store), placement.Policy{Cluster: placement.EmptyCluster{}})
	if err != nil {
		return nil, err
	}
	r := recovery.New()
	r.Time, r.Version, r.Framework = now, definition.Timestamp(s.last), string(state.Entry(Store, "framework"))
	awaited := map[string]*recovery.Node{}
	if earlier := s.recoverer.current; earlier != nil {
		r.Held, r.Superseded, awaited = earlier.Held, earlier.Superseded, earlier.Awaited
		s.recoverer.endRecovery()
	}
	s.recoverer.current = r
	s.storage.SetRecovery(r)
	for _, h := range held {
		r.Hold(h)
	}
	s.holdOperations()
	for _, a := range state.Agents() {
		if a.GetStatus() != registry.Agent_GONE {
			info := a.GetInfo()
			awaited[a.GetPeerId()] = &recovery.Node{Host: info.GetHostname(), Agent: info.GetId().GetValue()}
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
	}
	s.storage.MarkRestored(func(agent string) string { return state.Agent(agent).GetPeerId() })
	s.write(recoveryKey, r)
	writes, _, _ := s.TakeOutput()
	return writes, nil
}

func (rec *recoverer) loadRecovery(key string, value []byte) error {
	rec.current = cmp.Or(rec.current, recovery.New())
	switch r := rec.current; {
	case strings.HasPrefix(key, surveyKeys):
		n := &recovery.Node{}
		err := json.Unmarshal(value, n)
		if peer := key[len(surveyKeys):]; n.Reported {
			r.Surveyed[peer] = true
		} else {
			r.Awaited[peer] = n
		}
		return err
	case strings.HasPrefix(key, sightingKeys):
		f := &recovery.Sighting{Instance: &Instance{}}
		if err := json.Unmarshal(value, f); err != nil {
			return err
		}
		rec.indexSighting(f)
		return nil
	default:
		return json.Unmarshal(value, r)
	}
}

// advanceRecovery must run before any event is handled, because an agent's events follow its registration.
func (s *Scheduler) advanceRecovery(now time.Time) {
	r := s.recoverer.current
	if r == nil {
		return
	}
	s.storage.Begin(now)
	for all := s.policy.Inventories(); s.recount.read < len(all); s.recount.read++ {
		s.survey(now, all[s.recount.read])
		s.recoverer.recordOtherWriters(all[s.recount.read])
		if s.recount.open == 0 { // do not wait an hour for the next count
			s.timers.Stop(s.recount.timer)
			s.recount.timer = s.timers.Schedule(now.Add(agents.PollInterval), func() { s.recount.timer = nil })
		}
	}
	if s.recount.leading.IsZero() || s.recount.leading.After(now) {
		s.recount.leading = now
		s.timers.Stop(s.recount.timer)
	} else if s.recount.timer != nil {
		return
	}
	s.recoverer.awaitReadmittedWorkers()
	if !r.Discovered && now.Sub(s.recount.leading) >= discoveryPeriod {
		r.Discovered = true
		s.write(recoveryKey, r)
		s.reconsiderServices()
	}
	s.recoverer.stopAwaitingGoneNodes()
	s.storage.RequestCopyLists()
	s.recount.open = len(slices.DeleteFunc(s.Differences(nil), func(d recovery.Difference) bool { return !d.Open() }))
	interval := time.Hour
	switch {
	case r.Incomplete():
		interval = agents.PollInterval
	case s.recount.open > 0:
		interval = recountInterval
	case now.Sub(r.Time) > recoveryPeriod:
		s.recoverer.recovered = r.Time
		s.write(recoveredKey, r.Time)
		s.recoverer.endRecovery()
		return
	}
	s.recount.timer = s.timers.Schedule(now.Add(interval), func() { s.recount.timer = nil })
}

// awaitReadmittedWorkers waits for the workers that have joined since the state was saved. They may be unable to report
// their volumes until an admin accepts them, which can take longer than discoveryPeriod.
func (rec *recoverer) awaitReadmittedWorkers() {
	r, names := rec.current, rec.policy.ReadmittedWorkers()
	before := len(r.Readmitted)
	for _, peer := range slices.Sorted(maps.Keys(names)) {
		if !r.Surveyed[peer] && !slices.Contains(r.Readmitted, peer) {
			r.Readmitted, r.Awaited[peer] = append(r.Readmitted, peer), &recovery.Node{Host: names[peer]}
			rec.write(surveyKeys+peer, r.Awaited[peer])
		}
	}
	if len(r.Readmitted) > before {
		rec.write(recoveryKey, r)
	}
}

func (rec *recoverer) stopAwaitingGoneNodes() {
	gone := rec.agentTable.Gone()
	for peer, n := range rec.current.Awaited {
		// A readmitted worker has no agent that could be marked as gone.
		if gone[n.Agent] || (n.Agent == "" && rec.policy.IsRemoved(peer)) {
			rec.stopAwaiting(peer)
		}
	}
}

// stopAwaiting continues without a node. It is still surveyed if it returns.
func (rec *recoverer) stopAwaiting(peer string) {
	delete(rec.current.Awaited, peer)
	rec.write(surveyKeys+peer, nil)
	rec.reconsiderServices()
}

// reconsiderServices is called when a reason to hold an instance may have ended.
func (s *state) reconsiderServices() {
	for id := range s.services {
		s.changed[id] = true
		delete(s.starting, id) // discards the refusals, and revives the offers
	}
	s.storage.Reconsider()
}

func (rec *recoverer) endRecovery() {
	r := rec.current
	for _, peer := range slices.AppendSeq(slices.Collect(maps.Keys(r.Awaited)), maps.Keys(r.Surveyed)) {
		rec.write(surveyKeys+peer, nil)
	}
	for _, sightings := range r.Sightings {
		for id := range sightings {
			rec.write(sightingKeys+id, nil)
		}
	}
	rec.write(recoveryKey, nil)
	rec.current = nil
	rec.storage.SetRecovery(nil)
}

// lastIncarnation returns a number that no task of an instance has exceeded. A recovered record lacks the later tasks,
// whose IDs must not be used again. An instance is launched less than once a second, so the time is an upper bound.
func (rec *recoverer) lastIncarnation(i *Instance) int {
	_, n := placement.SplitTaskID(i.Task)
	recovered := rec.recovered
	if rec.current != nil {
		recovered = rec.current.Time
	}
	if !recovered.IsZero() && !i.Staged.After(recovered) {
		return max(n, int(recovered.Unix()))
	}
	return n
}
