package registry

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"

	"google.golang.org/protobuf/proto"

	"muster/offers/mesos"
	"muster/offers/mesos/maintenance"
	"muster/offers/mesos/quota"
)

// MaxFrameworkBytes is the default limit on the size of all FrameworkInfos.
const MaxFrameworkBytes = 64 << 20

// These constants limit the history that the State retains.
const (
	MaxDepartedAgents      = 102400 // maximum number of unreachable and gone agents combined
	MaxRemovedFrameworks   = 10000  // maximum number of removed frameworks whose ID is retained
	MaxCompletedFrameworks = 50     // maximum number of removed frameworks whose FrameworkInfo is retained
	MaxRemovedMembers      = 100000
)

var (
	ErrInvalid = errors.New("invalid operation")
	ErrExists  = errors.New("already exists")
	ErrUnknown = errors.New("unknown")
	ErrRemoved = errors.New("was removed")
)

// ErrFrameworkRemoved is the message of the ERROR event that a removed framework receives when it subscribes. The text
// must not change: Mesos defines it, and schedulers match on it.
const ErrFrameworkRemoved = mesos.Error("Framework has been removed")

// State is the replicated state that results from the applied operations. The protobuf messages in a State are never
// modified, only replaced, so clones can share them. A State is not safe for concurrent use.
type State struct {
	cluster           *InitCluster
	members           sortedMap[*AdmitMember]
	removedMembers    history
	trustedLabels     map[string]bool   // see IsTrustedLabel
	tokens            map[string]*Token // join tokens, except the one created with the cluster
	foundingRevoked   bool
	recovery          *Recovery   // most recent recovery, or nil
	rotation          *Rotation   // CA rotation in progress, or nil
	succession        *Succession // rotation that installed the current CA; nil for the original CA
	agents            sortedMap[*Agent]
	departed          int // number of unreachable and gone agents
	frameworks        map[string]*Framework
	removedFrameworks history
	endedFrameworks   []*EndedFramework             // most recently removed frameworks, oldest first
	quotas            map[string]*quota.QuotaConfig // quotas by role
	weights           map[string]*mesos.WeightInfo  // weights by role
	schedule          *maintenance.Schedule         // never nil
	down              map[MachineKey]bool           // scheduled machines that are down
	entries           map[string]map[string][]byte  // by store and key; no store is empty
	storeBytes        map[string]int64              // see StoreBytes
	staged            map[string][]*StageEntries    // incomplete multi-part updates, by store; see stageEntries
	variables         map[VariableKey]*Variable
	usageByPrincipal  map[string]variableUsage // number and size of variables, by principal
	variableBytes     int                      // total size of all variables
	newest            int                      // newest kind of operation that has been applied
}

// NewState returns the state before the first operation.
func NewState() *State {
	return &State{
		members:           newSortedMap[*AdmitMember](),
		removedMembers:    newHistory(MaxRemovedMembers),
		trustedLabels:     map[string]bool{},
		tokens:            map[string]*Token{},
		agents:            newSortedMap[*Agent](),
		frameworks:        map[string]*Framework{},
		removedFrameworks: newHistory(MaxRemovedFrameworks),
		quotas:            map[string]*quota.QuotaConfig{},
		weights:           map[string]*mesos.WeightInfo{},
		schedule:          &maintenance.Schedule{},
		down:              map[MachineKey]bool{},
		storeBytes:        map[string]int64{},
		entries:           map[string]map[string][]byte{},
		staged:            map[string][]*StageEntries{},
		variables:         map[VariableKey]*Variable{},
		usageByPrincipal:  map[string]variableUsage{},
	}
}

// Clone returns a copy that may be used by another goroutine.
func (s *State) Clone() *State {
	c := *s
	c.members = s.members.clone()
	c.removedMembers = s.removedMembers.clone()
	c.trustedLabels = maps.Clone(s.trustedLabels)
	c.tokens = maps.Clone(s.tokens)
	c.agents = s.agents.clone()
	c.frameworks = maps.Clone(s.frameworks)
	c.removedFrameworks = s.removedFrameworks.clone()
	c.endedFrameworks = slices.Clone(s.endedFrameworks)
	c.quotas = maps.Clone(s.quotas)
	c.weights = maps.Clone(s.weights)
	c.down = maps.Clone(s.down)
	c.entries = maps.Clone(s.entries)
	for store, entries := range s.entries {
		c.entries[store] = maps.Clone(entries)
	}
	c.storeBytes = maps.Clone(s.storeBytes)
	c.staged = maps.Clone(s.staged)
	c.variables = maps.Clone(s.variables)
	c.usageByPrincipal = maps.Clone(s.usageByPrincipal)
	return &c
}

// Cluster returns the cluster's identity, or nil before InitCluster is applied.
func (s *State) Cluster() *InitCluster { return s.cluster }

// Member returns the member with the given peer ID, or nil if there is none.
func (s *State) Member(peer string) *AdmitMember { return s.members.get(peer) }

// MemberName returns a member's display name, or the peer ID if the peer is not a member.
func (s *State) MemberName(peer string) string { return cmp.Or(s.members.get(peer).GetName(), peer) }

// Members returns the cluster's members, sorted by peer ID.
func (s *State) Members() []*AdmitMember { return s.members.list() }

// MemberRemoved reports whether a node was removed from the cluster.
func (s *State) MemberRemoved(peer string) bool { return s.removedMembers.has(peer) }

// Agent returns the agent with the given ID regardless of its status, or nil if it is unknown.
func (s *State) Agent(id string) *Agent { return s.agents.get(id) }

// Agents returns all agents regardless of status, sorted by ID.
func (s *State) Agents() []*Agent { return s.agents.list() }

// SharedAgents is like Agents, but returns the same slice until an agent changes. The caller must not modify it.
func (s *State) SharedAgents() []*Agent { return s.agents.sharedList() }

// Framework returns the framework with the given ID, or nil if it is unknown or was removed.
func (s *State) Framework(id string) *Framework { return s.frameworks[id] }

// Frameworks returns the frameworks, sorted by ID.
func (s *State) Frameworks() []*Framework { return sorted(s.frameworks) }

// FrameworkRemoved reports whether an ID belonged to a framework that was removed.
func (s *State) FrameworkRemoved(id string) bool { return s.removedFrameworks.has(id) }

// CompletedFrameworks returns the most recently removed frameworks, oldest first. The caller must not modify them.
func (s *State) CompletedFrameworks() []*EndedFramework { return s.endedFrameworks }

// Both the encoder and the decoder allow partial messages. Otherwise one unset required field could make the whole
// registry unreadable.
var (
	marshalOptions   = proto.MarshalOptions{Deterministic: true, AllowPartial: true}
	unmarshalOptions = proto.UnmarshalOptions{AllowPartial: true}
)

// Encode serializes the state. Equal states produce identical bytes.
func (s *State) Encode() ([]byte, error) { return s.EncodeInParts(nil) }

// encodedPartSize is the number of bytes from which EncodeInParts flushes its buffer.
const encodedPartSize = 64 << 10

// EncodeInParts is like Encode, but passes the beginning of a large result to flush, in parts that flush must not
// retain. It returns the rest. flush may be nil.
func (s *State) EncodeInParts(flush func([]byte) error) ([]byte, error) {
	// Concatenated messages decode as one. These are in the order of their fields' numbers.
	before, after := s.fieldsAroundEntries()
	b, err := marshalOptions.Marshal(before)
	if err != nil {
		return nil, fmt.Errorf("encode registry: %w", err)
	}

	var store, key string
	entry := &Entry{Store: &store, Key: &key}
	part := &Snapshot{Entries: []*Entry{entry}}
	for _, store = range slices.Sorted(maps.Keys(s.entries)) {
		keys := slices.AppendSeq(make([]string, 0, len(s.entries[store])), maps.Keys(s.entries[store]))
		slices.Sort(keys)
		for _, key = range keys {
			if flush != nil && len(b) >= encodedPartSize {
				if err := flush(b); err != nil {
					return nil, err
				}
				b = b[:0]
			}
			entry.Value = s.entries[store][key]
			if b, err = marshalOptions.MarshalAppend(b, part); err != nil {
				return nil, fmt.Errorf("encode registry: %w", err)
			}
		}
	}

	if b, err = marshalOptions.MarshalAppend(b, after); err != nil {
		return nil, fmt.Errorf("encode registry: %w", err)
	}
	return b, nil
}

func (s *State) fieldsAroundEntries() (before, after *Snapshot) {
	before = &Snapshot{
		Cluster:           s.cluster,
		Members:           s.Members(),
		RemovedMembers:    s.removedMembers.order,
		Agents:            s.Agents(),
		Frameworks:        s.Frameworks(),
		RemovedFrameworks: s.removedFrameworks.order,
		Quotas:            s.Quotas(),
		Weights:           s.Weights(),
		MachinesDown:      s.MachinesDown(),
		Tokens:            sorted(s.tokens),
		Recovery:          s.recovery,
		Rotation:          s.rotation,
		Succession:        s.succession,
	}
	if s.foundingRevoked {
		before.FoundingTokenRevoked = new(true)
	}
	if len(s.schedule.GetWindows()) > 0 { // omit an empty schedule
		before.MaintenanceSchedule = s.schedule
	}

	after = &Snapshot{
		EndedFrameworks: s.endedFrameworks,
		Variables:       s.sortedVariables(),
		TrustedLabels:   slices.Sorted(maps.Keys(s.trustedLabels)),
	}
	for _, parts := range sorted(s.staged) {
		after.Staged = append(after.Staged, parts...)
	}
	if s.newest > lastUnrecordedKind {
		after.NewestKind = new(int32(s.newest))
	}
	return before, after
}

// Decode parses the output of Encode.
func Decode(b []byte) (*State, error) {
	var snap Snapshot
	if err := unmarshalOptions.Unmarshal(b, &snap); err != nil {
		return nil, fmt.Errorf("decode registry: %w", err)
	}
	s := NewState()
	s.cluster = snap.GetCluster()
	for _, t := range snap.GetTokens() {
		s.tokens[t.GetId()] = t
	}
	s.foundingRevoked = snap.GetFoundingTokenRevoked()
	s.recovery, s.rotation, s.succession = snap.GetRecovery(), snap.GetRotation(), snap.GetSuccession()
	for _, m := range snap.GetMembers() {
		s.members.put(m.GetPeerId(), m)
	}
	for _, key := range snap.GetTrustedLabels() {
		s.trustedLabels[key] = true
	}
	for _, a := range snap.GetAgents() {
		s.setAgent(a.GetInfo().GetId().GetValue(), a)
	}
	for _, f := range snap.GetFrameworks() {
		s.frameworks[f.GetInfo().GetId().GetValue()] = f
	}
	for _, id := range snap.GetRemovedMembers() {
		s.removedMembers.add(id)
	}
	for _, id := range snap.GetRemovedFrameworks() {
		s.removedFrameworks.add(id)
	}
	s.endedFrameworks = snap.GetEndedFrameworks()
	for _, c := range snap.GetQuotas() {
		s.quotas[c.GetRole()] = c
	}
	for _, w := range snap.GetWeights() {
		s.weights[w.GetRole()] = w
	}
	if snap.GetMaintenanceSchedule() != nil {
		s.schedule = snap.GetMaintenanceSchedule()
	}
	for _, id := range snap.GetMachinesDown() {
		s.down[MachineKeyOf(id)] = true
	}
	for _, e := range snap.GetEntries() {
		s.putEntry(e)
	}
	for _, part := range snap.GetStaged() {
		s.staged[part.GetStore()] = append(s.staged[part.GetStore()], part)
	}
	for _, v := range snap.GetVariables() {
		s.setVariable(keyOf(v), v)
	}
	// The snapshot was written by a version that did not record the newest operation kind.
	if s.newest = int(snap.GetNewestKind()); s.newest == 0 {
		if len(s.entries) > 0 {
			s.newest = (&Op{Op: &Op_UpdateEntries{}}).Kind()
		}
		if len(s.variables) > 0 {
			// ExpungeVariable was added in the same version as StoreVariable.
			s.newest = (&Op{Op: &Op_ExpungeVariable{}}).Kind()
		}
	}
	return s, nil
}

// AppendOp serializes an operation, and appends it to b.
func AppendOp(b []byte, op *Op) ([]byte, error) {
	b, err := marshalOptions.MarshalAppend(b, op)
	if err != nil {
		return nil, fmt.Errorf("encode registry operation: %w", err)
	}
	return b, nil
}

// DecodeOp parses the output of AppendOp.
func DecodeOp(b []byte) (*Op, error) {
	op := &Op{}
	if err := unmarshalOptions.Unmarshal(b, op); err != nil {
		return nil, fmt.Errorf("decode registry operation: %w", err)
	}
	return op, nil
}

// setAgent stores an agent and updates the count of unreachable and gone agents.
func (s *State) setAgent(id string, a *Agent) {
	if old := s.agents.get(id); old != nil && old.GetStatus() != Agent_ADMITTED {
		s.departed--
	}
	s.agents.put(id, a)
	if a.GetStatus() != Agent_ADMITTED {
		s.departed++
	}
}

func (s *State) dropAgent(id string) {
	if old := s.agents.get(id); old != nil && old.GetStatus() != Agent_ADMITTED {
		s.departed--
	}
	s.agents.delete(id)
}

// prune deletes the oldest unreachable and gone agents while there are more than MaxDepartedAgents.
func (s *State) prune() {
	for s.departed > MaxDepartedAgents {
		oldest := ""
		for id, a := range s.agents.byKey {
			if a.GetStatus() == Agent_ADMITTED {
				continue
			}
			b := s.agents.get(oldest)
			if oldest == "" || a.GetSince() < b.GetSince() || a.GetSince() == b.GetSince() && id < oldest {
				oldest = id
			}
		}
		s.dropAgent(oldest)
	}
}

func sorted[V any](m map[string]V) []V {
	out := make([]V, 0, len(m))
	for _, k := range slices.Sorted(maps.Keys(m)) {
		out = append(out, m[k])
	}
	return out
}

func agentID(info *mesos.AgentInfo) string { return info.GetId().GetValue() }
