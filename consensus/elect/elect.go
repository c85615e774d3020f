package elect

import (
	"cmp"
	"slices"
	"time"
)

// Node is a node of the cluster as the directory sees it.
type Node struct {
	ID       string
	Alive    bool
	Eligible bool      // may belong to the quorum: neither removed, nor leaving, nor barred by policy
	Draining bool      // is about to be out of service: votes only where nobody else can
	Since    time.Time // running without a break since
	Zone     string    // failure domain; nodes without one share it
	Relayed  bool      // some nodes reach it by others alone
	Lost     bool      // has lost its log, and with it what it voted for: its vote is worth nothing before it was taken
	Reaches  int       // at least so many members answer it; 0: it does not tell
	Voters   int       // how many are to vote, as its settings say; odd; 0: it does not tell

	RoundTrip time.Duration // from the leader; 0: not measured
}

// Member is a voter or standby as its leader sees it.
type Member struct {
	ID       string
	Voter    bool
	Alive    bool // answers the leader
	CaughtUp bool // holds (nearly) all of the leader's log
}

// View is all that Next looks at.
type View struct {
	Self     string // the leader, who asks
	Members  []Member
	Nodes    []Node
	Voters   int  // how many vote once there are nodes enough; odd
	Standbys int  // how many more keep the log
	Calm     bool // the quorum has been whole and unchanged for a while: there is time for what is merely better
}

// Action is what a Change does to its node.
type Action string

const (
	None       Action = ""
	AddStandby Action = "add standby"
	Promote    Action = "promote" // standby to voter
	Demote     Action = "demote"  // voter to standby
	Remove     Action = "remove"
	Transfer   Action = "transfer" // leadership, to a voter
)

// Change is one step. The zero Change is none.
type Change struct {
	Do     Action
	Node   string
	Reason string
}

// Next returns the next single change, or none. No change it gives leaves fewer
// live voters than a quorum of the new voters.
func Next(v View) Change {
	t := newTally(v)
	self, ok := t.member(v.Self)
	if !ok || !self.Voter || t.live < quorum(t.voters) {
		return Change{}
	}
	steps := []func() Change{
		t.handOver, t.dropVoter, t.shrink, t.dropStandby, t.promote, t.improve, t.trimStandbys, t.addStandby,
	}
	for _, step := range steps {
		if c := step(); c.Do != None {
			return c
		}
	}
	return Change{}
}

// Target returns how many of n usable nodes should vote, when at most `voters`
// do: an odd number, for an even one tolerates no more failures than the odd
// one below it.
func Target(n, voters int) int {
	n = max(1, min(n, voters))
	return n - (n+1)%2
}

// Spares says whether the members can do without a node: whether the voters that
// answer would be a quorum of those that are left.
func Spares(members []Member, id string) bool {
	t := newTally(View{Members: members})
	m, ok := t.member(id)
	return !ok || !m.Voter || t.safeWithout(m)
}

func quorum(voters int) int { return voters/2 + 1 }

// tally is a View with its counts.
type tally struct {
	View
	nodes  map[string]Node
	voters int // voters, dead ones too
	live   int // voters that are alive
	target int
}

func newTally(v View) *tally {
	t := &tally{View: v, nodes: map[string]Node{}}
	// The order of the caller's slices must not matter.
	t.Members = slices.Clone(v.Members)
	slices.SortFunc(t.Members, func(a, b Member) int { return cmp.Compare(a.ID, b.ID) })
	for _, n := range v.Nodes {
		t.nodes[n.ID] = n
	}
	// Dead voters count, so that two of three that live do not shrink to one:
	// the third is more useful when it comes back than when it was removed.
	usable := map[string]bool{}
	for _, m := range t.Members {
		if m.Voter {
			t.voters++
			if m.Alive {
				t.live++
			}
		}
		if t.eligible(m.ID) && (m.Voter || m.Alive) {
			usable[m.ID] = true
		}
	}
	for _, n := range t.candidates() {
		usable[n.ID] = true
	}
	t.target = Target(len(usable), t.policy())
	return t
}

// policy is how many are to vote: what the nodes in the middle say, not what the leader does,
// or the next one would change it.
func (t *tally) policy() int {
	var said []int
	for _, n := range t.Nodes {
		if n.Eligible && n.Voters > 0 {
			said = append(said, n.Voters)
		}
	}
	if len(said) == 0 {
		return t.Voters
	}
	slices.Sort(said)
	return said[(len(said)-1)/2]
}

func (t *tally) member(id string) (Member, bool) {
	i := slices.IndexFunc(t.Members, func(m Member) bool { return m.ID == id })
	if i < 0 {
		return Member{}, false
	}
	return t.Members[i], true
}

// eligible: a member the directory has not heard of yet is in order. Only what
// it says of a node can bar it.
func (t *tally) eligible(id string) bool {
	n, ok := t.nodes[id]
	return !ok || n.Eligible
}

// candidates are the nodes that could become standbys.
func (t *tally) candidates() []Node {
	var out []Node
	for _, n := range t.nodes {
		if _, member := t.member(n.ID); !member && n.Alive && n.Eligible {
			out = append(out, n)
		}
	}
	return out
}

// promotable are the standbys that could vote at once.
func (t *tally) promotable() []Node {
	return t.pick(func(m Member) bool {
		return !m.Voter && m.Alive && m.CaughtUp && t.eligible(m.ID) && !t.nodes[m.ID].Lost
	})
}

func (t *tally) pick(ok func(Member) bool) []Node {
	var out []Node
	for _, m := range t.Members {
		if ok(m) {
			out = append(out, t.node(m.ID))
		}
	}
	return out
}

func (t *tally) node(id string) Node {
	n, ok := t.nodes[id]
	if !ok {
		n = Node{ID: id}
	}
	return n
}

// safeWithout reports whether the live voters, less this one, are a quorum of
// the voters that would be left.
func (t *tally) safeWithout(m Member) bool {
	live := t.live
	if m.Alive {
		live--
	}
	return t.voters > 1 && live >= quorum(t.voters-1)
}
