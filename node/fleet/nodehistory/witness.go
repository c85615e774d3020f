package nodehistory

import (
	"context"
	"net/http"
	"slices"
	"time"

	"muster/isolate/lib/backoff"
	"muster/node/apitypes"
	"muster/node/feature"
)

const (
	sightingsPath = apitypes.NodeHistoryPath + "/sightings"
	maxSightings  = 300 // fit in the default limit of a body
	watchInterval = 500 * time.Millisecond
)

// sighting is a voter's last contact with one run of a daemon. It has an age, because the voter's clock may be wrong.
type sighting struct {
	Peer    string        `json:"peer"`
	Started time.Time     `json:"started"`
	Age     time.Duration `json:"age"`
}

// witness is what one node has seen of the members that stopped responding.
type witness struct {
	term uint64           // of the leader that has the sightings
	lost map[string]*loss // by peer ID
}

// loss is the last observation of a daemon that stopped responding.
type loss struct {
	Observation
	returned time.Time // since when the same daemon seems to respond again; zero if it does not
}

// Run reports to each new leader which members this node has lost, if it is a voter. An outage that costs the quorum
// can end before there is a leader to observe it.
func (f *Feature) Run(ctx context.Context) error {
	w := witness{lost: map[string]*loss{}}
	for {
		changed := f.cfg.Changed()
		f.watch(ctx, &w)
		if !backoff.Sleep(ctx, watchInterval) {
			return nil
		}
		select {
		case <-ctx.Done():
			return nil
		case <-changed:
		}
	}
}

func (f *Feature) watch(ctx context.Context, w *witness) {
	term, isVoter := f.cfg.Leadership()
	if !isVoter {
		clear(w.lost)
		return
	}

	f.dropReturned(w.lost)
	if term != 0 && term != w.term {
		f.sendSightings(ctx, w.lost)
		w.term = term
		clear(w.lost)
	}
	if term != 0 {
		return // the leader observes the members itself
	}
	for peer, o := range f.cfg.Down() {
		if !o.LastSeen.IsZero() && len(w.lost) < maxSightings {
			w.lost[peer] = &loss{Observation: o}
		}
	}
}

// dropReturned deletes the daemons that have only been cut off. It waits before that, because a restarted daemon
// connects before its new start time is known.
func (f *Feature) dropReturned(lost map[string]*loss) {
	for peer, l := range lost {
		o := f.cfg.Observe(peer)
		switch {
		case !l.returned.IsZero() && time.Since(l.returned) > maxStartDelay:
			delete(lost, peer)
		case !o.Alive || !o.Started.Equal(l.Started):
			l.returned = time.Time{}
		case l.returned.IsZero():
			l.returned = time.Now()
		}
	}
}

func (f *Feature) sendSightings(ctx context.Context, lost map[string]*loss) {
	var sightings []sighting
	for peer, o := range lost {
		sightings = append(sightings, sighting{Peer: peer, Started: o.Started, Age: time.Since(o.LastSeen)})
	}
	if len(sightings) == 0 {
		return
	}
	request := feature.Request{Method: http.MethodPost, Path: sightingsPath}
	if _, err := feature.Call[struct{}](ctx, f.cfg.Client, request, sightings); err != nil && ctx.Err() == nil {
		f.cfg.Log.Info("failed to report the outages of nodes to the new leader", "err", err)
	}
}

func (f *Feature) serveSightings(r *http.Request, sightings []sighting) (any, error) {
	// A voter that was cut off has lost members that were running.
	sender, _, err := f.table.Get(feature.SenderOf(r).Peer)
	if err != nil || slices.ContainsFunc(sender.Events, isOngoing) {
		return struct{}{}, err
	}

	for _, s := range sightings {
		stored, _, err := f.table.Get(s.Peer)
		if err != nil {
			return nil, err
		}
		if !stored.Started.IsZero() && stored.Started.Equal(s.Started) {
			f.addSighting(s.Peer, time.Now().Add(-s.Age))
		}
	}
	return struct{}{}, nil
}

func (f *Feature) addSighting(peer string, at time.Time) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if at.After(f.sightings[peer]) {
		f.sightings[peer] = at
	}
}

// takeSightings returns and clears the time of the voters' last contact with each member that they have lost.
func (f *Feature) takeSightings() map[string]time.Time {
	f.mu.Lock()
	defer f.mu.Unlock()
	taken := f.sightings
	f.sightings = map[string]time.Time{}
	return taken
}
