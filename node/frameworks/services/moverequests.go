package services

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"time"

	"muster/node/frameworks/placement"
	"muster/offers/registry/gate"
)

// MoveRequest asks for a move or a restore.
type MoveRequest struct {
	Kind    string // Relocation or Restore
	Service string
	Index   *int   // may be nil if the service has at most one instance
	Agent   string // the target; "" lets the scheduler choose
	Archive string // see Move
	Secret  string
	Upload  string

	WithinQuota bool // the caller may not pile up retained volumes beyond the quota of the service's group
}

// IndexOf returns the instance index that a request refers to. If index is nil, the service must not have several.
func (s *Scheduler) IndexOf(service string, index *int) (int, error) {
	sv := s.services[service]
	switch {
	case sv == nil || sv.App == nil:
		return 0, fmt.Errorf("service '%s' %w", service, ErrUnknown)
	case !sv.App.IsResident():
		return 0, invalid("/service", "%s has no persistent volumes", service)
	case index == nil && sv.App.IsGlobal() && (sv.App.Instances > 1 || len(s.predecessors(sv)) > 0):
		return 0, invalid("/index", "%s has the mode global: choose an instance with --node or --index", service)
	case index == nil && sv.App.Instances > 1:
		return 0, invalid("/index", "%s has %d instances: choose one with --index", service, sv.App.Instances)
	case index == nil:
		for _, i := range sv.sortedInstances() {
			if i.resident() && !i.Spare {
				return i.Index, nil
			}
		}
		return 0, nil
	}
	if limit := sv.highestIndex(sv.App.Instances-1) + 1; *index < 0 || *index > limit {
		return 0, invalid("/index", "%d is not between 0 and %d", *index, limit)
	}
	return *index, nil
}

// VolumesAt returns the volumes of an instance that has been started.
func (s *Scheduler) VolumesAt(service string, index *int) (VolumeSet, error) {
	n, err := s.IndexOf(service, index)
	if err != nil {
		return VolumeSet{}, err
	}
	i := s.services[service].residentAt(n)
	if i == nil || i.Provisional {
		return VolumeSet{}, invalid("/index", "instance %d of %s has not started yet, so it has no data", n, service)
	}
	if i.Lost {
		return VolumeSet{}, invalid("/index", "%s", s.services[service].describeLoss(i))
	}
	if why := s.recoveryHold(s.services[service], n); why != "" {
		return VolumeSet{}, &StateError{why}
	}
	return volumeSetOf(i), nil
}

// StartMove starts a move. If the same one is in progress, it returns that instead.
func (s *Scheduler) StartMove(now time.Time, r MoveRequest, machines []placement.Machine) (Move, error) {
	s.settle(now)
	if err := s.policy.RequireFormat(gate.V3, "a "+r.Kind); err != nil {
		return Move{}, err
	}
	index, err := s.IndexOf(r.Service, r.Index)
	if err == nil && r.Kind == Relocation {
		_, err = s.VolumesAt(r.Service, &index)
	}
	if err != nil {
		return Move{}, err
	}
	sv := s.services[r.Service]
	if sv.Active == nil || !sv.Active.IsResident() || sv.problem != "" {
		return Move{}, invalid("/service", "%s has not been deployed yet: see `muster service show %[1]s`", sv.id)
	}
	if sv.App.IsGlobal() {
		if r.Agent, err = s.restoreAgent(sv, index, r); err != nil {
			return Move{}, err
		}
	}
	if m := sv.activeMove(index); m != nil {
		sameData := m.Kind == r.Kind && m.Archive == r.Archive && m.Upload == r.Upload
		if m.Reverting || !sameData || r.Agent != "" && r.Agent != m.Agent {
			return Move{}, m.inProgress()
		}
		return sv.copyOf(m), nil
	}
	if sv.canariesBlockMoves(sv.residentAt(index)) {
		return Move{}, invalid("/service", "%s has canaries: promote or roll back the update first", sv.id)
	}
	if err := s.checkRetainedQuota(sv, index); err != nil && r.WithinQuota {
		return Move{}, err
	}
	target, err := s.chooseTarget(now, sv, index, r, machines)
	if err != nil {
		return Move{}, err
	}
	m := s.createMove(now, sv, index, r, target)
	s.Tick(now)
	return sv.copyOf(m), nil
}

// canariesBlockMoves reports whether an update must finish before a move can start. A rollout can take days, so it
// allows restores, and keeps each restored instance on its version. Other updates allow only the restore of a lost
// instance that ran the stable version. i may be nil.
func (sv *Service) canariesBlockMoves(i *Instance) bool {
	return sv.inCanary() && !sv.inRollout() && (i == nil || !i.Lost || sv.isCanary(i))
}

// createMove stores a new move, which replaces the finished ones of its index that have retained nothing.
func (s *Scheduler) createMove(now time.Time, sv *Service, index int, r MoveRequest, target placement.Node) *Move {
	for _, old := range sv.moves {
		if old.Index == index && old.Standby == nil {
			s.deleteMove(sv, old)
		}
	}
	m := &Move{
		ID: s.driver.UUID(), Service: sv.id, Index: index, Kind: r.Kind, Phase: Reserving, Started: now,
		Agent: target.Agent, Host: target.Host, Archive: r.Archive, Secret: r.Secret, Upload: r.Upload,
	}
	if n := len(sv.moves); n > 0 && !now.After(sv.moves[n-1].Started) { // the order decides which one Revert undoes
		m.Started = sv.moves[n-1].Started.Add(time.Millisecond)
	}
	if i := sv.residentAt(index); i != nil {
		m.Source, m.FromHost = i.ID(), i.Host
	}
	s.addMove(sv, m)
	s.storeMove(m)
	s.driver.Revive()
	return m
}

func (m *Move) inProgress() error {
	return invalid("/service", "a %s of instance %d of %s is in progress: wait for it, or cancel it with "+
		"`muster service move %[3]s --cancel`", m.Kind, m.Index, m.Service)
}

func (sv *Service) activeMove(index int) *Move {
	if at := slices.IndexFunc(sv.moves, func(m *Move) bool { return m.Index == index && m.Active() }); at >= 0 {
		return sv.moves[at]
	}
	return nil
}

// chooseTarget returns the requested node if it is suitable. Without a request, a restore prefers the instance's node.
// The choice among other nodes is by free CPUs.
func (s *Scheduler) chooseTarget(
	now time.Time, sv *Service, index int, r MoveRequest, machines []placement.Machine,
) (best placement.Node, err error) {
	own := cmp.Or(sv.residentAt(index), &Instance{})
	if r.Kind == Relocation && r.Agent == own.Agent {
		return best, invalid("/to", "instance %d of %s is already on %s", index, sv.id, own.Host)
	}
	elsewhere, mostFree := s.moveRequest(sv, index, "-"), -1.0
	why, eligible := "no such node runs tasks", false
	for _, m := range machines {
		node, request := m.Node(), elsewhere
		if r.Agent != "" && node.Agent != r.Agent || r.Kind == Relocation && node.Agent == own.Agent {
			continue
		}
		if node.Agent == own.Agent {
			request = s.moveRequest(sv, index, own.Agent)
		}
		switch problem := m.UnsuitableReason(now, request); {
		case problem != "":
			if allowed := m.UnmetConstraint(request) == ""; allowed || !eligible { // prefer a node that could be used
				why, eligible = node.Host+": "+problem, allowed
			}
		case node.Agent == own.Agent:
			return node, nil
		case m.FreeCPUs() > mostFree:
			best, mostFree = node, m.FreeCPUs()
		}
	}
	switch {
	case best.Agent != "":
		return best, nil
	case r.Kind == Restore && own.resident() && !own.Lost:
		why += ". A restore keeps the current volumes. To make room, scale the service to 0 and wipe them"
	case r.Agent == "" && len(machines) < 2:
		why = "there is no other node"
	}
	if slices.ContainsFunc(sv.moves, func(m *Move) bool { return m.Standby != nil && !m.Active() }) {
		why += ". Retained volumes take space until you run `muster service move " + sv.id + " --confirm`"
	}
	return best, invalid("/to", "cannot place the new volumes of instance %d of %s: %s", index, sv.id, why)
}

// MoveByID returns a move.
func (s *Scheduler) MoveByID(id string) (Move, error) {
	sv, m, err := s.moveByID(id)
	if err != nil {
		return Move{}, err
	}
	return sv.copyOf(m), nil
}

func (s *Scheduler) moveByID(id string) (*Service, *Move, error) {
	sv, m := s.findMove(func(m *Move) bool { return m.ID == id })
	if m == nil {
		return nil, nil, fmt.Errorf("move '%s' %w", id, ErrUnknown)
	}
	return sv, m, nil
}

// ConfirmMove destroys the volumes that a finished move has retained.
func (s *Scheduler) ConfirmMove(now time.Time, id string) error {
	sv, m, err := s.moveByID(id)
	if err != nil {
		return err
	}
	if m.Active() {
		return m.inProgress()
	}
	s.deleteMove(sv, m)
	s.Tick(now)
	return nil
}

// CancelMove stops a move before its switch. The instance keeps its volumes.
func (s *Scheduler) CancelMove(now time.Time, id string) error {
	sv, m, err := s.moveByID(id)
	switch {
	case err != nil:
		return err
	case m.Phase == Switched:
		return invalid("/service", "instance %d of %s already uses its new volumes on %s: to go back, run "+
			"`muster service move %[2]s --revert`", m.Index, m.Service, m.Host)
	case m.Reverting:
		s.failMove(now, m, "")
	default:
		s.deleteMove(sv, m)
	}
	s.Tick(now)
	return nil
}

// RevertMove returns an instance to the volumes that a finished move has retained. Its current volumes are retained in
// their place, so nothing is destroyed.
func (s *Scheduler) RevertMove(now time.Time, id string, machines []placement.Machine) error {
	sv, m, err := s.moveByID(id)
	if err != nil || m.Reverting {
		return err
	}
	if other := sv.activeMove(m.Index); other != nil {
		return other.inProgress()
	}
	if m.Standby == nil || sv.App == nil || sv.Active == nil {
		return invalid("/service", "instance %d of %s has no retained volumes to go back to", m.Index, m.Service)
	}
	if i := s.instance(m.Successor); i != nil && i.Index != m.Index && !i.Spare {
		return invalid("/service", "the moved volumes now belong to instance %d of %s, so a revert would replace other "+
			"data: first give them back to instance %d with `muster service attach`", i.Index, m.Service, m.Index)
	}
	at := slices.IndexFunc(machines, func(o placement.Machine) bool { return o.Node().Agent == m.Standby.Agent })
	why := "it is unreachable"
	if at >= 0 {
		request := s.moveRequest(sv, m.Index, m.Standby.Agent)
		if request.App == sv.definitionForMove(m.Index) { // on the instance's own node, it brings its resources along
			_, why = machines[at].Shortage(request.App, []string{m.Standby.ID()})
		} else {
			why = ""
		}
		why = cmp.Or(machines[at].UnavailableReason(), machines[at].UnmetConstraint(request), why)
	}
	if why != "" {
		return invalid("/service", "instance %d of %s cannot go back to %s: %s", m.Index, m.Service, m.Standby.Host, why)
	}
	m.Reverting, m.Error = true, ""
	s.retryMove(m, Copying)
	s.Tick(now)
	return nil
}

// MoveOutcome is the result of the worker's attempt at a phase of a move.
type MoveOutcome int

// Outcomes of a MoveReport.
const (
	Progressing       MoveOutcome = iota // the attempt has got past the last error
	Copied                               // the standby volumes are complete, apart from the instance's latest changes
	Finalized                            // the old volumes are idle, and the standby volumes are complete and durable
	Interrupted                          // the attempt has failed, and will be repeated
	NotCreated                           // the target's agent does not have the standby volumes
	FailedPermanently                    // no further attempt can succeed
	Outdated                             // a node has newer volumes than the move expects
)

// MoveReport is a report of the worker.
type MoveReport struct {
	ID       string
	Attempt  int
	Outcome  MoveOutcome
	Error    string
	Transfer Transfer // with Copied
	Unfenced bool     // with Finalized; see Move
}

// ErrObsolete means that the move has changed since the worker began the reported work.
var ErrObsolete = errors.New("the move has changed in the meantime")

// ReportMove applies a report of the worker.
func (s *Scheduler) ReportMove(now time.Time, r MoveReport) error {
	s.settle(now)
	sv, m, err := s.moveByID(r.ID)
	if err != nil || m.Attempt != r.Attempt || !m.Active() || m.Phase == Reserving ||
		r.Outcome == Copied && m.Phase != Copying || r.Outcome == Finalized && m.Phase != Finalizing {
		return ErrObsolete
	}
	if r.Outcome == FailedPermanently && s.awaitsSettings(now, sv, m) {
		r.Outcome = Interrupted
	}
	changed := m.Error != r.Error
	switch m.Error = r.Error; {
	case r.Outcome == Copied:
		if m.Phase = Ready; !m.Reverting {
			m.Transfer = r.Transfer
		}
		s.storeMove(m)
	case r.Outcome == Finalized && s.obstacleOnTarget(sv, m, sv.residentAt(m.Index)) != "":
		if m.CopiesInstance() {
			s.retryMove(m, Copying)
		} else {
			s.retryMove(m, Ready)
		}
	case r.Outcome == Finalized:
		m.Unfenced = r.Unfenced
		s.switchVolumes(now, sv, m, sv.residentAt(m.Index))
	case r.Outcome == Outdated:
		if !m.Reverting {
			m.Standby = nil // the volumes may have the latest data, so they become orphans instead of being destroyed
		}
		s.failMove(now, m, r.Error)
	case r.Outcome == FailedPermanently, r.Outcome == NotCreated && m.Reverting:
		s.failMove(now, m, r.Error)
	case r.Outcome == NotCreated:
		s.releaseStandby(m)
		s.retryMove(m, Reserving)
		s.driver.Revive()
	case r.Outcome == Interrupted && m.CopiesInstance() && m.Phase != Copying:
		s.retryMove(m, Copying) // the instance must not stay down while a node is unavailable
	case changed:
		s.storeMove(m)
	}
	s.Tick(now)
	return nil
}
