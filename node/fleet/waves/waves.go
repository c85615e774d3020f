package waves

import (
	"cmp"
	"slices"
)

// Role is a node's part in the quorum. Lower roles change first.
type Role int

const (
	Worker Role = iota // any node outside the quorum
	Standby
	Voter
	Leader
)

// State is a node's progress in a change.
type State int

const (
	Excluded State = iota // not selected, or skipped
	Pending
	Changing // the caller must turn this into Done or Failed after a timeout
	Done
	Failed
)

// Node is a member of the cluster.
type Node struct {
	ID     string
	Role   Role
	State  State
	Online bool // a voter must also have caught up with the log
}

// Status is the state of a whole change.
type Status string

const (
	Running         Status = "running"
	Stopped         Status = "stopped"                   // a node has failed
	AwaitingQuorum  Status = "waiting for voters"        // restarting the next voter would lose the quorum
	AwaitingOffline Status = "waiting for offline nodes" // all other nodes are done
	Complete        Status = "complete"
)

// DefaultSize is the default for the largest wave.
const DefaultSize = 50

// Next returns the IDs of the nodes to change now, at most maxSize [DefaultSize]. The list must include all voters,
// even excluded ones. Nodes with the same role change in the order of the list.
func Next(nodes []Node, maxSize int) ([]string, Status) {
	count := map[State]int{}
	var ready []Node
	for _, n := range nodes {
		if count[n.State]++; n.State == Pending && n.Online {
			ready = append(ready, n)
		}
	}
	switch {
	case count[Failed] > 0:
		return nil, Stopped
	case count[Changing] > 0:
		return nil, Running
	case count[Pending] == 0:
		return nil, Complete
	case len(ready) == 0:
		return nil, AwaitingOffline
	}
	slices.SortStableFunc(ready, func(a, b Node) int { return cmp.Compare(a.Role, b.Role) })
	if ready[0].Role >= Voter && !CanRestartVoter(nodes) {
		return nil, AwaitingQuorum
	}
	wave, size := []string{ready[0].ID}, min(count[Done]+1, cmp.Or(maxSize, DefaultSize))
	for _, n := range ready[1:] {
		if n.Role == Worker && len(wave) < size {
			wave = append(wave, n.ID)
		}
	}
	return wave, Running
}

// CanRestartVoter reports whether a majority remains without one online voter. One or two voters never have a spare,
// so it is enough that they are all online.
func CanRestartVoter(nodes []Node) bool {
	var voters, online int
	for _, n := range nodes {
		if n.Role >= Voter {
			if voters++; n.Online {
				online++
			}
		}
	}
	return online == voters || online-1 > voters/2
}
