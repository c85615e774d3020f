package waves

import (
	"math/rand/v2"
	"slices"
	"strconv"
	"testing"
)

// newCluster returns pending nodes whose IDs are their indexes.
func newCluster(voters, standbys, workers int) (nodes []Node) {
	for i, role := range slices.Concat([]Role{Leader}, slices.Repeat([]Role{Voter}, voters-1),
		slices.Repeat([]Role{Standby}, standbys), make([]Role, workers)) {
		nodes = append(nodes, Node{ID: strconv.Itoa(i), Role: role, State: Pending, Online: true})
	}
	return nodes
}

func find(nodes []Node, id string) *Node {
	return &nodes[slices.IndexFunc(nodes, func(n Node) bool { return n.ID == id })]
}

func TestWavesDoubleAndPassOverOfflineNodes(t *testing.T) {
	nodes := newCluster(3, 1, 21)
	nodes[4].Online = false
	var sizes []int
	wave, status := Next(nodes, 6)
	for ; status == Running; wave, status = Next(nodes, 6) {
		sizes = append(sizes, len(wave))
		for _, id := range wave {
			find(nodes, id).State = Done
		}
	}
	if want := []int{1, 2, 4, 6, 6, 1, 1, 1, 1, 1}; !slices.Equal(sizes, want) || status != AwaitingOffline {
		t.Errorf("got %v and %q, want %v", sizes, status, want)
	}
}

func TestSimulatedChangesAreSafeAndComplete(t *testing.T) {
	const faultySteps = 150
	for seed := range uint64(300) {
		random := rand.New(rand.NewPCG(seed, 0))
		voters := 1 + random.IntN(5)
		nodes := newCluster(voters, random.IntN(3), random.IntN(12))
		for step := 0; ; step++ {
			wave, status := Next(nodes, 4)
			if violation := checkWave(nodes, wave, voters); violation != "" || step > 5000 {
				t.Fatalf("seed %d, step %d: %s: wave %v of %v", seed, step, violation, wave, nodes)
			}
			if status == Complete {
				break
			}
			for _, id := range wave {
				find(nodes, id).State = Changing
			}
			n, fault := &nodes[random.IntN(len(nodes))], step < faultySteps && random.IntN(4) == 0
			switch n.Online = !fault; {
			case n.State == Changing && fault:
				n.State = Failed
			case n.State == Changing:
				n.State = Done
			case n.State == Failed: // an admin retries or skips it
				n.State = []State{Pending, Excluded}[random.IntN(2)]
			case n.Role == Voter: // an election
				nodes[slices.IndexFunc(nodes, func(n Node) bool { return n.Role == Leader })].Role = Voter
				n.Role = Leader
			}
		}
		if slices.ContainsFunc(nodes, func(n Node) bool { return n.State != Done && n.State != Excluded }) {
			t.Fatalf("seed %d: complete too early: %v", seed, nodes)
		}
	}
}

func checkWave(nodes []Node, wave []string, voters int) (violation string) {
	for _, id := range wave {
		started, remaining := find(nodes, id), 0
		for _, n := range nodes {
			switch {
			case n.State == Failed || n.State == Changing:
				return "the last wave has not succeeded"
			case n.State == Pending && n.Online && n.Role < started.Role:
				return "wrong order"
			case n.Role >= Voter && n.Online && n.ID != id:
				remaining++
			}
		}
		switch {
		case started.State != Pending || !started.Online:
			return "the node is not ready"
		case started.Role != Worker && len(wave) > 1:
			return "a quorum member does not change alone"
		case started.Role >= Voter && remaining < min(voters/2+1, voters-1):
			return "the quorum is lost"
		}
	}
	return ""
}
