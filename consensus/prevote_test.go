package consensus

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"
)

func newTestPreVotes() *preVotes {
	return &preVotes{delays: newDelays(Config{Heartbeat: time.Second}), rivals: map[raft.ServerID]*campaign{}}
}

func preVoteFrom(id string, lastIndex uint64) *raft.RequestPreVoteRequest {
	return &raft.RequestPreVoteRequest{ID: []byte(id), LastLogIndex: lastIndex}
}

// grants passes a granted pre-vote through p.review and reports whether it is still granted.
func (p *preVotes) grants(request *raft.RequestPreVoteRequest) bool {
	response := &raft.RequestPreVoteResponse{Granted: true}
	p.review(request, response)
	return response.Granted
}

func TestOnlyTheBetterOfTwoCrossingPreVotesWins(t *testing.T) {
	for name, tc := range map[string]struct{ better, worse *raft.RequestPreVoteRequest }{
		"lower ID":  {preVoteFrom("a", 5), preVoteFrom("b", 5)},
		"newer log": {preVoteFrom("b", 6), preVoteFrom("a", 5)},
	} {
		better, worse := newTestPreVotes(), newTestPreVotes()
		toWorse := better.begin(raft.ServerID(tc.worse.ID), tc.better)
		toBetter, toThird := worse.begin(raft.ServerID(tc.better.ID), tc.worse), worse.begin("c", tc.worse)
		betterGrants, worseGrants := better.grants(tc.worse), worse.grants(tc.better)
		if !better.finish(toWorse, worseGrants) {
			t.Errorf("%s: the better candidate lost the pre-vote, want it to win", name)
		}
		if worse.finish(toBetter, betterGrants) || worse.finish(toThird, true) {
			t.Errorf("%s: the worse candidate counted a granted pre-vote, want it ignored", name)
		}
	}
}

func TestElectionTimeoutCoversTheRoundTripOfAGrantedPreVote(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const trip = 1800 * time.Millisecond
		d := newDelays(Config{Heartbeat: 500 * time.Millisecond})
		d.recordRoundTrip("a", trip)
		d.recordGrantedPreVote("a", trip)
		if got := d.timing("a").Heartbeat; got < 2*trip {
			t.Errorf("got an election timeout of %v after a round trip of %v, want at least twice that", got, trip)
		}
	})
}

func TestPreVoteIsIgnoredAfterContactWithLeader(t *testing.T) {
	p := newTestPreVotes()
	c := p.begin("b", preVoteFrom("a", 5))
	p.review(&raft.AppendEntriesRequest{}, &raft.AppendEntriesResponse{Success: true})
	if p.finish(c, true) {
		t.Error("a pre-vote was counted after contact with the leader, want it ignored")
	}
}

func TestPreVoteIsDeniedOnlyWhileAnElectionIsUnderWay(t *testing.T) {
	for name, election := range map[string]func(*preVotes){
		"won the peer's pre-vote": func(p *preVotes) { p.finish(p.begin("a", preVoteFrom("b", 5)), true) },
		"asking for its vote": func(p *preVotes) {
			c := p.begin("a", nil)
			time.AfterFunc(time.Millisecond, func() { p.finish(c, false) })
		},
		"voted for another": func(p *preVotes) {
			request := &raft.RequestVoteRequest{ID: []byte("c")}
			p.review(request, &raft.RequestVoteResponse{Granted: true})
		},
	} {
		synctest.Test(t, func(t *testing.T) {
			p := newTestPreVotes()
			election(p)
			if p.grants(preVoteFrom("a", 5)) {
				t.Errorf("%s: a pre-vote was granted during an election, want it denied", name)
			}
			time.Sleep(p.delays.base.Heartbeat)
			if !p.grants(preVoteFrom("a", 5)) {
				t.Errorf("%s: a pre-vote was denied after the election timeout, want it granted", name)
			}
		})
	}
}
