package consensus

import (
	"time"

	"github.com/hashicorp/raft"
)

// Role is what a node is in the quorum.
type Role string

const (
	Leader    Role = "leader"
	Voter     Role = "voter"
	Candidate Role = "candidate" // a voter that holds an election
	Standby   Role = "standby"   // holds the log, does not vote
	Outsider  Role = "outsider"  // no member
	Stopped   Role = "stopped"   // Run has not begun, or has ended
)

// Status is a moment's view of the quorum from this node.
type Status struct {
	Node        string
	Role        Role
	Term        uint64
	Leader      string // "" when none is known
	Voters      []Member
	Standbys    []Member
	LastIndex   uint64    // of the log
	Committed   uint64    // as far as this node knows
	Applied     uint64    // to State
	LastContact time.Time // with the leader; zero on the leader, and if there was none
	Fault       error     // why this node takes no part, though it runs; ErrStorage
	Lost        bool      // its log was damaged and put aside: it does not vote before a leader has taken its vote
	Events      []Event   // what this node did as a leader, and what befell it, oldest first; also before it was restarted
}

// Member is a voter or standby. Only the leader knows LastContact and Lag.
type Member struct {
	ID          string
	LastContact time.Time
	Lag         uint64 // entries that it is behind
}

// Status returns what this node knows of the quorum.
func (q *Quorum) Status() Status {
	st := Status{Node: q.cfg.Node, Role: Stopped, Events: q.history.list()}
	q.mu.Lock()
	st.Fault = q.fault
	q.mu.Unlock()
	run := q.running.Load()
	if run == nil {
		return st
	}
	st.Lost = run.store.lost.Load()
	r := run.raft
	_, leader := r.LeaderWithID()
	st.Term, st.Leader = r.CurrentTerm(), string(leader)
	st.LastIndex, st.Committed, st.Applied = r.LastIndex(), r.CommitIndex(), r.AppliedIndex()
	leads := r.State() == raft.Leader
	if !leads {
		st.LastContact = r.LastContact()
	}
	st.Role = Outsider
	for _, s := range r.GetConfiguration().Configuration().Servers {
		m := Member{ID: string(s.ID)}
		if leads && m.ID != q.cfg.Node {
			c := run.contacts.last(s.ID)
			m.LastContact, m.Lag = c.at, st.LastIndex-min(st.LastIndex, c.match)
		}
		if s.Suffrage == raft.Voter {
			st.Voters = append(st.Voters, m)
		} else {
			st.Standbys = append(st.Standbys, m)
		}
		if m.ID == q.cfg.Node {
			st.Role = role(r.State(), s.Suffrage)
		}
	}
	return st
}

func role(s raft.RaftState, suffrage raft.ServerSuffrage) Role {
	switch {
	case s == raft.Leader:
		return Leader
	case suffrage != raft.Voter:
		return Standby
	case s == raft.Candidate:
		return Candidate
	default:
		return Voter
	}
}
