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

// timeoutScale is the factor that is applied to all timeouts. It combines a factor for the latency between voters (fit)
// with the number of doublings for overloaded machines (see elect.Tempo).
type timeoutScale struct {
	fit     float64
	doubled int
}

// maxTimeoutScale is the largest factor by which timeouts are scaled.
const maxTimeoutScale = 1 << elect.MostDoubled

func (p timeoutScale) times() float64 { return min(p.fit*float64(int(1)<<p.doubled), maxTimeoutScale) }

// currentScale returns the timeout scale that is in effect.
func (q *Quorum) currentScale() timeoutScale {
	if p := q.scale.Load(); p != nil {
		return *p
	}
	return timeoutScale{fit: 1}
}

// rescaleThreshold is the ratio by which the latency factor must change to justify restarting Raft.
const rescaleThreshold = 1.3

// rescaleTransferDelay is how long a leader's timeouts must be wrong before it transfers leadership in order to change
// them. Its followers change theirs without this delay, so they are done by then.
const rescaleTransferDelay = 3 * time.Second

// A leader's timeouts may be up to slack times longer than necessary, because the followers' timeouts determine how
// soon it is replaced. With even longer ones, it would overlap with the next leader and send heartbeats less often than
// its followers expect. It tolerates that for slackFor, because responses are slow for a while after startup on a busy
// machine.
const (
	slack    = 2
	slackFor = time.Minute
)

// busyFor is how long a leader with distant voters tolerates timeouts that are too short, but within their margin. A
// large transfer fills the buffers of a slow link, which makes the voters seem farther away until it completes.
const busyFor = 5 * time.Minute

// scaleState is the state of timeoutLoop that is preserved across Raft restarts.
type scaleState struct {
	elect.Tempo
	term   uint64
	died   bool      // whether a stream from the leader has broken during this term
	misfit time.Time // since when this leader's timeouts have been too short or far too long
	began  time.Time // when the current Raft instance started
	far    bool      // whether a latency factor above 1 was loaded from disk
}

// measurementPeriod is the longest time that it takes to measure the latency to all responsive voters.
const measurementPeriod = 3 * time.Second

// latencyFactor returns the factor by which timeouts must be scaled for the measured latency. While some voter has not
// been measured, the result is never lower than the previous factor.
func (q *Quorum) latencyFactor(r *raft.Raft, before float64, now time.Time) float64 {
	self, voters := raft.ServerID(q.cfg.Node), votersOf(r)
	fit := q.cfg.latencyFactor(q.trips.quorumRTT(self, voters))
	if q.scaling.far && q.trips.unsettled(voters) {
		fit = min(fit, before)
	}
	if len(q.trips.shortest(self, voters)) >= len(voters)-1 {
		return fit
	}
	if now.Sub(q.scaling.began) < measurementPeriod {
		return before
	}
	return max(fit, before)
}

// fitFile stores the latency factor across restarts. A node that became the leader before it had measured the latency
// again would soon lose or transfer its leadership.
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
		q.scale.Store(&timeoutScale{fit: min(fit, maxTimeoutScale)})
		q.scaling.far = fit > 1
	}
	return err
}

func (q *Quorum) saveFit(fit float64) {
	b, err := json.Marshal(fit)
	if err == nil {
		err = durable.WriteFile(filepath.Join(q.cfg.Dir, fitFile), b, 0o600)
	}
	if err != nil {
		q.cfg.Log.Warn("failed to save election timeout scale", "err", err)
	}
}

// updateTimeoutScale recomputes the timeout scale and reports whether Raft must be restarted to apply it. A leader that
// is not the only voter transfers leadership first. It keeps its timeouts if they would only be doubled for overloaded
// machines, or if they are only slightly longer than necessary.
func (q *Quorum) updateTimeoutScale(r *raft.Raft, now time.Time) bool {
	t := &q.scaling
	if term := r.CurrentTerm(); term != t.term {
		if t.term > 0 && !t.died {
			t.Term(now)
		}
		t.term, t.died = term, false
	}
	t.Pass(now)

	before, leads := q.currentScale(), r.State() == raft.Leader
	next := timeoutScale{fit: q.latencyFactor(r, before.fit, now), doubled: t.Doubled}
	if next.fit < before.fit*rescaleThreshold && before.fit < next.fit*rescaleThreshold {
		next.fit = before.fit
	}
	tolerateFor := rescaleTransferDelay
	if leads {
		next.doubled = min(next.doubled, before.doubled)
		if !q.isOnlyVoter(r) && next.times() < before.times() {
			if tolerateFor = slackFor; before.times() <= slack*next.times() {
				next = before
			}
		} else if before.fit > 1 && next.times() <= margin*before.times() {
			tolerateFor = busyFor
		}
	}
	switch {
	case next == before:
		t.misfit = time.Time{}
		return false
	case leads && !q.isOnlyVoter(r):
		if t.misfit.IsZero() {
			t.misfit = now
		}
		if now.Sub(t.misfit) >= tolerateFor {
			r.LeadershipTransfer() // retried on the next tick if it fails
		}
		return false
	}
	t.misfit = time.Time{}
	q.scale.Store(&next)
	if next.fit != before.fit {
		q.saveFit(next.fit)
	}
	q.cfg.Log.Info("adjusting Raft timeouts", "heartbeat", q.timing().Heartbeat, "term", t.term)
	return true
}
