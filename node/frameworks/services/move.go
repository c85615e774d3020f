package services

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"time"

	"muster/node/frameworks/app"
	"muster/node/frameworks/placement"
	"muster/offers/mesos"
)

// A move gives an instance other volumes: a copy on another node, a restored backup, or the volumes that it had before.
// The scheduler reserves the new volumes and decides when the instance stops and switches. A worker outside the
// scheduler transfers the data, and reports with ReportMove. The switch is one write to the store, so at any time
// exactly one set of volumes belongs to the instance.

// Kinds of a Move.
const (
	Relocation = "move"
	Restore    = "restore"
	Revert     = "revert" // a finished move that was reverted
)

// Phases of a Move, in order.
const (
	Reserving  = "reserving"  // waiting for an offer of the target node
	Copying    = "copying"    // the worker fills the new volumes while the instance runs
	Ready      = "ready"      // waiting for the target's images, and for enough other ready instances
	Stopping   = "stopping"   // the instance is being stopped, and may not start again
	Finalizing = "finalizing" // the worker checks that the old volumes are idle, and copies the last changes
	Switched   = "switched"   // the instance has the new volumes; the old ones are retained until a user confirms
	Failed     = "failed"     // the instance has kept its volumes
)

const moveKeys = "move/" // followed by the ID of the move

// Move is the stored state of a move. Readers get copies.
type Move struct {
	ID        string `json:"id"`
	Service   string `json:"service"`
	Index     int    `json:"index"`
	Kind      string `json:"kind"`
	Phase     string `json:"phase"`
	Attempt   int    `json:"attempt"`             // grows whenever the worker's current work becomes obsolete
	Reverting bool   `json:"reverting,omitempty"` // the instance is returning to Standby, which needs no data

	Source   string `json:"source,omitempty"` // ID of the instance whose volumes are copied
	FromHost string `json:"fromHost,omitempty"`
	Agent    string `json:"agent"` // the target
	Host     string `json:"host"`
	Archive  string `json:"archive,omitempty"` // location of the backup to restore; "" if a user uploads it
	Secret   string `json:"secret,omitempty"`  // holds the credentials for Archive
	Upload   string `json:"upload,omitempty"`  // identifies the uploaded file

	// Standby holds the volumes that the instance does not use: the new ones before the switch, the old ones after it.
	Standby *Instance `json:"standby,omitempty"`
	// Successor is the ID of the instance that replaced Standby at the switch. It is empty if an earlier release stored
	// the move last.
	Successor string `json:"successor,omitempty" since:"3"`

	Started  time.Time `json:"started"`
	Stopped  time.Time `json:"stopped,omitzero"` // when the instance was asked to stop
	Finished time.Time `json:"finished,omitzero"`
	Error    string    `json:"error,omitempty"` // the last error; unless Phase is Failed, the step is retried
	Transfer Transfer  `json:"transfer,omitzero"`
	// Unfenced means that the node with the retained volumes could not write to its disk that the instance has left.
	Unfenced bool `json:"unfenced,omitempty" since:"0"`

	Waiting string    `json:"-"` // why the move cannot leave the phase Reserving or Ready
	Current *Instance `json:"-"` // in a reader's copy: the instance that has the index now, or nil

	trimming   trimState
	rechecking bool // see recheckSoon
}

// Transfer describes the data that a move has transferred.
type Transfer struct {
	Bytes      int64     `json:"bytes,omitempty"`
	Seconds    float64   `json:"seconds,omitempty"`
	Archive    string    `json:"archive,omitempty"` // the backup that was restored
	BackupTime time.Time `json:"backupTime,omitzero"`
}

// trimState tracks the release of the CPUs, memory and ports that are reserved with the retained volumes.
type trimState int

const (
	trimUnstarted trimState = iota
	trimWantsOffers
	trimPassive // done, or the node is not being offered; its offers are still used if they come
)

const trimTimeout = 2 * time.Minute

// Active reports whether the move is still in progress.
func (m *Move) Active() bool { return m.Phase != Switched && m.Phase != Failed }

// CopiesInstance reports whether the move copies the volumes of the running instance.
func (m *Move) CopiesInstance() bool { return m.Kind == Relocation && !m.Reverting }

// Moves returns all moves, oldest first.
func (s *Scheduler) Moves() (out []Move) {
	for _, sv := range s.moving {
		for _, m := range sv.moves {
			out = append(out, sv.copyOf(m))
		}
	}
	slices.SortFunc(out, func(a, b Move) int { return byStart(&a, &b) })
	return out
}

func byStart(a, b *Move) int { return cmp.Or(a.Started.Compare(b.Started), cmp.Compare(a.ID, b.ID)) }

func (sv *Service) copyOf(m *Move) Move {
	out := *m
	if m.Standby != nil {
		out.Standby = new(*m.Standby)
	}
	if i := sv.residentAt(m.Index); i != nil {
		out.Current = new(*i)
	}
	return out
}

// residentAt returns the instance with volumes that has the given index, or nil.
func (sv *Service) residentAt(index int) (found *Instance) {
	for _, i := range sv.placed.atIndex[index] {
		if i.resident() && (found == nil || found.Spare && !i.Spare || found.Spare == i.Spare && i.Task < found.Task) {
			found = i
		}
	}
	return found
}

func (s *Scheduler) findMove(matches func(*Move) bool) (*Service, *Move) {
	for _, id := range slices.Sorted(maps.Keys(s.moving)) {
		if at := slices.IndexFunc(s.moving[id].moves, matches); at >= 0 {
			return s.moving[id], s.moving[id].moves[at]
		}
	}
	return nil, nil
}

// moveWithStandby returns the move that holds the volumes of the given instance ID, or nil.
func (s *Scheduler) moveWithStandby(instance string) (*Service, *Move) {
	return s.findMove(func(m *Move) bool { return m.Standby != nil && m.Standby.ID() == instance })
}

func (s *Scheduler) storeMove(m *Move) {
	s.write(moveKeys+m.ID, m)
	s.services[m.Service].usage.invalidate(m.Index)
	s.changed[m.Service] = true
	s.emit(Event{VolumeWork: true})
}

func (s *Scheduler) addMove(sv *Service, m *Move) {
	sv.moves, s.moving[sv.id] = append(sv.moves, m), sv
	slices.SortFunc(sv.moves, byStart)
	sv.usage.invalidate(m.Index)
}

// deleteMove removes a move and destroys its standby volumes.
func (s *Scheduler) deleteMove(sv *Service, m *Move) {
	s.releaseStandby(m)
	sv.usage.invalidate(m.Index)
	if sv.moves = slices.DeleteFunc(slices.Clone(sv.moves), func(o *Move) bool { return o == m }); len(sv.moves) == 0 {
		delete(s.moving, sv.id)
	}
	s.write(moveKeys+m.ID, nil)
	s.changed[sv.id] = true
	s.emit(Event{VolumeWork: true})
}

func (s *Scheduler) releaseStandby(m *Move) {
	if m.Standby != nil {
		s.startRelease(m.Standby)
		m.Standby = nil
	}
}

func (s *Scheduler) loadMove(value []byte) error {
	m := &Move{}
	if err := json.Unmarshal(value, m); err != nil {
		return err
	}
	// An earlier release ignores moves. It may have deleted the service, or attached the volumes as orphans.
	sv := s.services[m.Service]
	if sv == nil || m.Standby != nil && (s.instance(m.Standby.ID()) != nil || s.releases.byID[m.Standby.ID()] != nil) {
		s.write(moveKeys+m.ID, nil)
		return nil
	}
	if m.Active() && m.Phase != Reserving && m.Standby == nil {
		return fmt.Errorf("the move of %s has no volumes", m.Service)
	}
	s.addMove(sv, m)
	s.emit(Event{VolumeWork: true})
	if m.CopiesInstance() && m.Active() && m.Phase != Reserving {
		s.retryMove(m, Copying) // the nodes must compare all data again, and the instance should run meanwhile
	}
	return nil
}

// retryMove returns a move to an earlier phase.
func (s *Scheduler) retryMove(m *Move, phase string) {
	m.Phase, m.Attempt = phase, m.Attempt+1
	s.storeMove(m)
}

// failMove ends a move without changing the instance's volumes.
func (s *Scheduler) failMove(now time.Time, m *Move, why string) {
	if why != "" { // otherwise it was canceled
		s.emit(Event{FailedMove: &Move{ID: m.ID, Kind: m.Kind, Service: m.Service}})
	}
	if m.Error, m.Waiting = why, ""; m.Reverting {
		m.Reverting = false
		s.retryMove(m, Switched)
		return
	}
	s.releaseStandby(m)
	m.Finished = now
	s.retryMove(m, Failed)
}

// advanceMoves takes the next step of each move of a service.
func (s *Scheduler) advanceMoves(now time.Time, sv *Service) {
	for _, m := range sv.moves {
		i := sv.residentAt(m.Index)
		switch {
		case !m.Active():
			s.startTrimming(now, m)
		case sv.App == nil || sv.Active == nil:
			s.failMove(now, m, "the service was deleted")
		case sv.Active.IsGlobal() && !m.staysOnNode(i):
			s.failMove(now, m, "the service is global, and the instance is not on the target node")
		case m.Standby != nil && s.PoolMismatch(sv.Active, m.Standby.Agent) != "":
			s.failMove(now, m, m.Standby.Host+" is no longer in one of the service's pools")
		case m.CopiesInstance() && (i == nil || i.Lost || i.ID() != m.Source):
			s.failMove(now, m, "the instance no longer has the volumes that were being copied")
		case m.Phase == Copying && !sv.inRollout():
			s.hasImages(sv, m.Standby.Agent, m.Standby.Host) // pull while the data is being copied
		case m.Phase == Ready:
			if m.Waiting = s.obstacleToStop(now, sv, m, i); m.Waiting == "" {
				m.Phase, m.Stopped = Stopping, now
				s.storeMove(m)
				s.stopForMove(now, sv, m, i)
			}
		case m.Phase == Stopping:
			s.stopForMove(now, sv, m, i)
		case m.Phase == Finalizing && m.CopiesInstance() && !i.Dormant: // a task that seemed lost has come back
			s.retryMove(m, Copying)
		case m.Phase == Finalizing && (i == nil || i.Lost || !i.Dormant || i.ID() != m.Source):
			s.retryMove(m, Stopping)
		}
	}
}

func (s *Scheduler) startTrimming(now time.Time, m *Move) {
	if m.Standby == nil || m.trimming != trimUnstarted {
		return
	}
	m.trimming = trimWantsOffers
	s.driver.Revive()
	s.timers.Schedule(now.Add(trimTimeout), func() { m.trimming, s.changed[m.Service] = trimPassive, true })
}

// moveRoles returns the roles whose offers a service's moves need.
func (sv *Service) moveRoles() (roles []string) {
	for _, m := range sv.moves {
		switch {
		case m.Phase == Reserving && sv.Active != nil:
			roles = append(roles, sv.Active.Role)
		case m.Phase == Switched && m.Standby != nil && m.trimming == trimWantsOffers:
			roles = append(roles, m.Standby.Role)
		}
	}
	return roles
}

// placeStandbys reserves the new volumes of moves, and trims the reservations of retained volumes.
func (s *Scheduler) placeStandbys(now time.Time, b *placement.Batch) {
	for _, id := range slices.Sorted(maps.Keys(s.moving)) {
		sv := s.moving[id]
		for _, m := range sv.moves {
			switch {
			case m.Phase == Reserving && sv.Active != nil && sv.problem == "":
				s.reserveStandby(now, sv, m, b)
			case m.Phase == Switched && m.Standby != nil:
				if b.TrimReservation(m.Standby.ID(), m.Standby.Agent) && m.trimming != trimPassive {
					m.trimming, s.changed[id] = trimPassive, true
				}
			}
		}
	}
}

// definitionForMove returns the definition for which the standby volumes of an index are reserved. A rollout may
// already have enlarged the instance's volumes.
func (sv *Service) definitionForMove(index int) *app.App {
	if i := sv.residentAt(index); i != nil && sv.inRollout() {
		return sv.definitionOf(i)
	}
	return sv.Active
}

// moveRequest returns the request for the standby volumes of an index on an agent. On the instance's own agent, they
// take over the CPUs, memory and ports of the old reservation after the switch.
func (s *Scheduler) moveRequest(sv *Service, index int, agent string) *placement.Request {
	if i := sv.residentAt(index); i != nil && i.Agent == agent {
		return &placement.Request{App: placement.VolumesOnly(sv.definitionForMove(index))}
	}
	r := &placement.Request{App: sv.definitionForMove(index), Nodes: s.agents}
	for _, i := range sv.Instances {
		if i.resident() && i.Index != index {
			r.Add(i.Agent, s.constraintValues(sv, i))
		}
	}
	for _, m := range sv.moves {
		if m.Active() && m.Index != index && m.Standby != nil {
			r.Add(m.Standby.Agent, s.constraintValues(sv, m.Standby))
		}
	}
	return r
}

// reserveStandby uses a new instance ID for each attempt, so an attempt that seemed lost cannot collide with the next.
func (s *Scheduler) reserveStandby(now time.Time, sv *Service, m *Move, b *placement.Batch) {
	launch := &placement.Instance{ID: placement.InstanceID(sv.id, s.driver.UUID())}
	cost := placement.QuotaCost(sv.Active)
	if i := sv.residentAt(m.Index); i != nil {
		launch.Ports, cost = i.Ports, i.cost
	} else if err := s.chargeQuota(sv, sv.Active, m.Index); err != nil {
		m.Waiting = err.Error()
		return
	}
	ports := launch.Ports
	o, refusal := b.Reserve(s.moveRequest(sv, m.Index, m.Agent), m.Agent, launch)
	if o == nil {
		m.Waiting = cmp.Or(refusal.Text, m.Waiting)
		return
	}
	if len(launch.Ports) > 0 {
		ports = launch.Ports
	}
	m.Standby = &Instance{
		Service: sv.id, Index: m.Index, Task: placement.TaskID(launch.ID, 0), Dormant: true, Staged: now,
		Agent: o.Node.Agent, Host: o.Node.Host, Region: o.Node.Region, Zone: o.Node.Zone, Role: o.Role,
		At: o.Node.ConstraintValues(sv.Active.Constraints), Ports: ports, Volumes: launch.Volumes,
		State: mesos.TaskState_TASK_KILLED.String(), cost: cost,
	}
	m.Phase, m.Waiting = Copying, ""
	s.storeMove(m)
}
