package host

import (
	"context"
	"encoding/json"
	"errors"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"sync"
	"time"

	"muster/isolate/lib/backoff"
	"muster/isolate/lib/durable"
	"muster/p2p/identity"
)

const (
	// cloneFile exists on a machine that has been rejected as a clone. It is empty, so damage cannot change its meaning.
	cloneFile = "rejected-clone"
	// generationsFile holds cloneState.generations. Without it, an accepted machine has to be accepted again.
	generationsFile = "generations.json"

	firstGeneration = 1
)

// CloneVerdict accompanies the refusal of a duplicate identity.
type CloneVerdict struct {
	Process    int64 `json:"process"`              // the Hello.Process that was rejected
	Generation int64 `json:"generation,omitempty"` // if set, an admin has accepted the machine: retry with this generation
}

// cloneState holds the verdicts about clones that outlast a restart.
type cloneState struct {
	self    identity.PeerID
	unsaved chan struct{} // wakes SaveCloneState

	mu          sync.Mutex
	process     int64                     // this node's Hello.Process
	rejected    bool                      // this machine is a clone
	changed     chan struct{}             // closed when rejected changes
	generations map[identity.PeerID]int64 // the highest Hello.Generation of each member, if it is not the first
}

func loadCloneState(cfg Config) *cloneState {
	s := &cloneState{
		self: cfg.Identity.Peer, unsaved: make(chan struct{}, 1), process: cfg.StartTime.UnixNano(),
		changed: make(chan struct{}), generations: map[identity.PeerID]int64{},
	}
	if cfg.Dir == "" {
		return s
	}
	_, err := os.Lstat(filepath.Join(cfg.Dir, cloneFile))
	s.rejected = err == nil
	var saved map[identity.PeerID]int64
	raw, err := os.ReadFile(filepath.Join(cfg.Dir, generationsFile))
	if err == nil {
		err = json.Unmarshal(raw, &saved)
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		cfg.Log.Warn("failed to load the list of accepted machines", "err", err)
	}
	maps.Copy(s.generations, saved)
	return s
}

// describe adds this machine's state to a handshake message.
func (s *cloneState) describe(hello *Hello) {
	s.mu.Lock()
	defer s.mu.Unlock()
	hello.Process, hello.Generation = s.process, max(firstGeneration, s.generations[s.self])
	hello.Duplicate = s.rejected
}

func (s *cloneState) generationOf(p identity.PeerID) int64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.generations[p]
}

func (s *cloneState) raiseGeneration(p identity.PeerID, generation int64) (raised bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if raised = generation > max(firstGeneration, s.generations[p]); raised {
		s.generations[p] = generation
		backoff.Wake(s.unsaved)
	}
	return raised
}

// apply applies a verdict about this machine, and reports whether the machine has been accepted.
func (s *cloneState) apply(v CloneVerdict) (accepted bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if v.Process != s.process { // the handshake began before an acceptance
		return true
	}
	if accepted = v.Generation != 0; accepted {
		s.generations[s.self] = v.Generation
		s.process++ // the other members still reject the previous value
	}
	if accepted || !s.rejected {
		close(s.changed)
		s.rejected, s.changed = !accepted, make(chan struct{})
		backoff.Wake(s.unsaved)
	}
	return accepted
}

func (s *cloneState) save(dir string) error {
	s.mu.Lock()
	rejected, generations := s.rejected, maps.Clone(s.generations)
	s.mu.Unlock()
	if rejected {
		return durable.WriteFile(filepath.Join(dir, cloneFile), nil, 0o600)
	}
	if err := os.RemoveAll(filepath.Join(dir, cloneFile)); err != nil {
		return err
	}
	raw, err := json.Marshal(generations)
	if err != nil {
		return err
	}
	return durable.WriteFile(filepath.Join(dir, generationsFile), raw, 0o600) // also syncs the removal
}

// SaveCloneState writes the verdicts about clones to Config.Dir after each change, until ctx is done.
func (h *Host) SaveCloneState(ctx context.Context) error {
	for {
		select {
		case <-h.clones.unsaved:
		case <-ctx.Done():
			if len(h.clones.unsaved) == 0 {
				return nil
			}
		}
		pause, last := time.Second, ctx.Err() != nil
		if err := h.clones.save(h.cfg.Dir); err != nil {
			h.log.Warn("failed to save the state of cloned machines", "err", err)
			pause = time.Minute
			backoff.Wake(h.clones.unsaved)
		}
		if last {
			return nil
		}
		backoff.Sleep(ctx, pause)
	}
}

// KnownClone reports whether this machine has been rejected as a clone, possibly before a restart, and not been accepted
// since. The channel is closed when that may have changed.
func (h *Host) KnownClone() (bool, <-chan struct{}) {
	h.clones.mu.Lock()
	defer h.clones.mu.Unlock()
	return h.clones.rejected, h.clones.changed
}
