package consensus

import (
	"context"
	"encoding/json"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"github.com/hashicorp/raft"

	"muster/consensus/elect"
	"muster/isolate/durable"
)

// quietFor is how seldom a node that was voted out while it was away asks for
// votes that it will not get.
const quietFor = 30 * time.Second

// pace sets how soon this node gives its leader up. Normally that is Heartbeat.
// When a stream that the leader had opened breaks, the leader's process is
// probably gone, and the node waits little more than the lease, or, where it finds that the process has ended,
// not at all (succession): one voter after the other, for elections that are held together are won by nobody. When it has heard
// that it votes no more, it keeps quiet. A leader that is heard makes all normal.
// What normal is changes with the distance between voters (roundTrips), and where no leader
// lasts all the same (elect.Tempo): then retime is closed.
func (q *Quorum) pace(ctx context.Context, r *raft.Raft, c *contacts, retime chan<- struct{}) {
	leaders := make(chan raft.Observation, 16)
	watch := raft.NewObserver(leaders, false, func(o *raft.Observation) bool {
		_, ok := o.Data.(raft.LeaderObservation)
		return ok
	})
	r.RegisterObserver(watch)
	defer r.DeregisterObserver(watch)

	calm, turn := time.NewTimer(0), time.NewTimer(0)
	defer calm.Stop()
	defer turn.Stop()
	q.tempo.began = time.Now()
	succession := q.newSuccession(ctx, r, c)
	defer succession.end()
	cfg := q.timing()
	current := cfg.Heartbeat
	set := func(d time.Duration) {
		if d == current {
			return
		}
		// Two questions go to all voters in an election, also when those nearby are gone.
		election := d + 3*q.trips.span(raft.ServerID(q.cfg.Node), votersOf(r))
		if err := q.reload(r, func(rc *raft.ReloadableConfig) { rc.HeartbeatTimeout, rc.ElectionTimeout = d, election }); err != nil {
			q.cfg.Log.Warn("election timeout not set", "err", err)
			return
		}
		current = d
	}
	tick := time.NewTicker(cfg.Heartbeat)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case now := <-tick.C:
			if q.keepTempo(r, now) {
				close(retime)
				return
			}
		case o := <-leaders:
			if o.Data.(raft.LeaderObservation).LeaderID != "" && current > cfg.Heartbeat {
				set(cfg.Heartbeat)
			}
			q.signal()
		case <-q.cut:
			q.tempo.died = true
			if r.State() == raft.Follower && current <= cfg.Heartbeat {
				set(cfg.hurry())
				calm.Reset(4 * cfg.Heartbeat)
				turn.Reset(time.Until(r.LastContact().Add(cfg.hurry() + q.turn(r))))
				succession.ask()
			}
		case dead := <-succession.ended:
			succession.prepare(dead)
		case last := <-q.bids:
			succession.noteBid(last)
		case <-succession.due.C:
			succession.stand()
		case <-turn.C:
			if r.State() == raft.Follower && current <= cfg.hurry() {
				set(current - time.Millisecond) // raft looks at once whether it is over
			}
		case <-calm.C:
			if current < cfg.Heartbeat {
				set(cfg.Heartbeat)
			}
		case h := <-q.news:
			_, leader := r.LeaderWithID()
			switch {
			case h.term > r.CurrentTerm() && r.State() == raft.Leader:
				r.VerifyLeader() // raft steps down if it finds it so
			case h.excluded && h.term >= r.CurrentTerm() && leader == "":
				set(quietFor)
			}
		}
	}
}

// turn is how much later than others this voter stands for election: by as long as each of those
// before it, in the order of their names, would take to win one.
func (q *Quorum) turn(r *raft.Raft) time.Duration {
	_, leader := r.LeaderWithID()
	all := votersOf(r)
	before := 0
	for _, id := range all {
		if id != leader && id < raft.ServerID(q.cfg.Node) {
			before++
		}
	}
	return time.Duration(before) * (q.cfg.Heartbeat/10 + 3*q.trips.reach(raft.ServerID(q.cfg.Node), all))
}

// pacing is by how much all timeouts are stretched: to fit the distance between voters, and
// doubled where machines answer too late all the same.
type pacing struct {
	fit     float64
	doubled int
}

// slowest is how many times as long timeouts are at most.
const slowest = 1 << elect.MostDoubled

func (p pacing) times() float64 { return min(p.fit*float64(int(1)<<p.doubled), slowest) }

// stretched is the pacing in force.
func (q *Quorum) stretched() pacing {
	if p := q.pacing.Load(); p != nil {
		return *p
	}
	return pacing{fit: 1}
}

// enoughChange is by how much a fit differs from the one in force before it is worth a restart of raft.
const enoughChange = 1.3

// patientLeader is how long a leader sees the same distance before it gives the leadership
// away for it: its followers, who need not, have changed by then.
const patientLeader = 3 * time.Second

// A leader's timeouts may be up to slack times as long as they have to be: how soon it is replaced is up to the others.
// With longer ones it would go on beside the next leader, and send heartbeats more rarely than its followers expect them.
// It bears those for slackFor, since after a start on a busy machine answers come late for a while.
const (
	slack    = 2
	slackFor = time.Minute
)

// tempo is what pace knows of the terms, from one attempt to the next.
type tempo struct {
	elect.Tempo
	term   uint64
	died   bool      // a stream broke that another had opened, since this term began
	misfit time.Time // since when a leader's timeouts are too short, or far too long
	began  time.Time // this attempt
}

// allMeasured is how long it takes at most to know how far those are that answer.
const allMeasured = 3 * time.Second

// fit is by how much the distance stretches timeouts. Of a voter that has not answered yet nothing is known: for its
// sake they get no shorter.
func (q *Quorum) fit(r *raft.Raft, before float64, now time.Time) float64 {
	self, voters := raft.ServerID(q.cfg.Node), votersOf(r)
	fit := q.cfg.fit(q.trips.reach(self, voters))
	if len(q.trips.shortest(self, voters)) >= len(voters)-1 {
		return fit
	}
	if now.Sub(q.tempo.began) < allMeasured {
		return before
	}
	return max(fit, before)
}

// fitFile keeps the fit for the next start: a node that had to learn it anew would, if it came to lead meanwhile,
// soon lose or give away its leadership.
const fitFile = "distance.json"

func (q *Quorum) loadFit() error {
	b, err := os.ReadFile(filepath.Join(q.cfg.Dir, fitFile))
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	var fit float64
	if err == nil {
		err = json.Unmarshal(b, &fit)
	}
	if err == nil && fit >= 1 {
		q.pacing.Store(&pacing{fit: min(fit, slowest)})
	}
	return err
}

func (q *Quorum) saveFit(fit float64) {
	b, err := json.Marshal(fit)
	if err == nil {
		err = durable.WriteFile(filepath.Join(q.cfg.Dir, fitFile), b, 0o600)
	}
	if err != nil {
		q.cfg.Log.Warn("the distance of voters not noted", "err", err)
	}
}

// keepTempo says whether raft is to start again with other timeouts. A leader gives the leadership
// away first; it need not where it would only become slower for machines that are late, nor where it is
// a little more patient than it has to be.
func (q *Quorum) keepTempo(r *raft.Raft, now time.Time) bool {
	t := &q.tempo
	if term := r.CurrentTerm(); term != t.term {
		if t.term > 0 && !t.died {
			t.Term(now)
		}
		t.term, t.died = term, false
	}
	t.Pass(now)

	before, leads := q.stretched(), r.State() == raft.Leader
	next := pacing{fit: q.fit(r, before.fit, now), doubled: t.Doubled}
	if next.fit < before.fit*enoughChange && before.fit < next.fit*enoughChange {
		next.fit = before.fit
	}
	borne := patientLeader
	if leads {
		next.doubled = min(next.doubled, before.doubled)
		if !q.alone(r) && next.times() < before.times() {
			if borne = slackFor; before.times() <= slack*next.times() {
				next = before
			}
		}
	}
	switch {
	case next == before:
		t.misfit = time.Time{}
		return false
	case leads && !q.alone(r):
		if t.misfit.IsZero() {
			t.misfit = now
		}
		if now.Sub(t.misfit) >= borne {
			r.LeadershipTransfer() // where that fails it is tried again
		}
		return false
	}
	t.misfit = time.Time{}
	q.pacing.Store(&next)
	if next.fit != before.fit {
		q.saveFit(next.fit)
	}
	q.cfg.Log.Info("the quorum's timeouts change", "heartbeat", q.timing().Heartbeat, "term", t.term)
	return true
}
