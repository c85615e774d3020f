package consensus

import (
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

// A large transfer fills a thin line's buffers, and for so long its voters seem farther. A far leader whose timeouts
// are too short by no more than their margin bears that for busyFor.
const busyFor = 5 * time.Minute

// tempo is what pace knows of the terms, from one attempt to the next.
type tempo struct {
	elect.Tempo
	term   uint64
	died   bool      // a stream broke that another had opened, since this term began
	misfit time.Time // since when a leader's timeouts are too short, or far too long
	began  time.Time // this attempt
	far    bool      // the distance was known before this start
}

// allMeasured is how long it takes at most to know how far those are that answer.
const allMeasured = 3 * time.Second

// fit is by how much the distance stretches timeouts. Of a voter that has not answered yet nothing is known: for its
// sake they get no shorter.
func (q *Quorum) fit(r *raft.Raft, before float64, now time.Time) float64 {
	self, voters := raft.ServerID(q.cfg.Node), votersOf(r)
	fit := q.cfg.fit(q.trips.reach(self, voters))
	if q.tempo.far && q.trips.unsettled(voters) {
		fit = min(fit, before)
	}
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
		q.tempo.far = fit > 1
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
		} else if before.fit > 1 && next.times() <= margin*before.times() {
			borne = busyFor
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
