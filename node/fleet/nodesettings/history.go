package nodesettings

import (
	"cmp"
	"crypto/rand"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"net/http"
	"reflect"
	"strings"
	"time"

	"muster/node/feature"
	"muster/node/fleet/profile"
	"muster/node/fleet/rollout"
	"muster/node/fleet/waves"
)

const historyKey = "previous"

// history holds the profiles to which a rollback returns: those from before the edits of the current rollout.
type history struct {
	Profiles map[string]profile.Profile `json:"profiles"`
	// Successor is the digest of the profiles after the last edit. The history is invalid for any other profiles.
	Successor string `json:"successor"`
	Rollout   string `json:"rollout,omitempty"` // see rolloutID
}

// rolloutID stays the same when an edit joins the rollout, so that finished nodes still count toward their waves.
func (p *progress) rolloutID() string {
	if p.previous.Successor == p.id {
		return p.previous.Rollout
	}
	return p.id
}

// digestOf covers the adopted defaults as 0.7.0 does, so that a rollout keeps its identity under either leader.
func (f *Feature) digestOf(profiles *feature.Tx[profile.Profile]) string {
	text := fmt.Appendf(nil, "%q", profiles.Encoded()) // fmt sorts the keys
	if defaults := f.adoptedSettings(); len(defaults) > 0 {
		text = fmt.Appendf(text, "%q", defaults)
	}
	return fmt.Sprintf("%.8x", sha256.Sum256(text))
}

// parsePolicy returns the policy in a request's query, or nil.
func parsePolicy(r *http.Request) (*waves.Policy, error) {
	if !r.URL.Query().Has(profile.PolicyParameter) {
		return nil, nil
	}
	var policy waves.Policy
	d := json.NewDecoder(strings.NewReader(r.URL.Query().Get(profile.PolicyParameter)))
	d.DisallowUnknownFields()
	if err := d.Decode(&policy); err != nil {
		return nil, err
	}
	return &policy, policy.Validate()
}

// mergePolicy returns current with the fields that are set in given, which may be nil.
func mergePolicy(current waves.Policy, given *waves.Policy) *waves.Policy {
	if given == nil {
		return nil
	}
	if len(given.Waves) > 0 {
		current.Waves = given.Waves
	}
	current.Pause = cmp.Or(given.Pause, current.Pause)
	current.MaxFailures = cmp.Or(given.MaxFailures, current.MaxFailures)
	current.Window = cmp.Or(given.Window, current.Window)
	current.WaveSize = cmp.Or(given.WaveSize, current.WaveSize)
	return &current
}

// updateProfiles stores an edit of the profiles. An edit during an unfinished rollout joins that rollout. It keeps the
// policy by default, because it would otherwise release the earlier edits to all nodes.
func (f *Feature) updateProfiles(r *http.Request, edit func(*feature.Tx[profile.Profile]) error) error {
	policy, err := parsePolicy(r)
	if err != nil {
		return fmt.Errorf("%w: %s: %w", feature.ErrRefused, profile.PolicyParameter, err)
	}
	_, err = f.cfg.Rollouts.Edit(r, waves.Settings, func(tx *rollout.Tx, before rollout.View) error {
		profiles, control := f.profiles.In(tx.Batch), tx.Control(waves.Settings)
		old, err := f.load(tx)
		if err == nil {
			err = edit(profiles)
		}
		if err != nil {
			return err
		}
		if id := f.digestOf(profiles); id != old.id {
			h := history{old.byName, id, rand.Text()}
			if r := before.Rollout; r.IsFinished() || r.Names(waves.Pending, waves.Changing, waves.Lost, waves.Failed) == nil {
				control.Supersede(r, waves.Policy{})
			} else {
				h.Rollout, policy = old.rolloutID(), mergePolicy(control.Policy, policy)
				if old.Spec().Reversible {
					h.Profiles = old.previous.Profiles
				}
			}
			if f.history.In(tx.Batch).Put(historyKey, h); control.Halt == waves.Canceled {
				control.Halt = ""
			}
		}
		if policy != nil && !reflect.DeepEqual(*policy, control.Policy) {
			control.Policy, control.Wave, control.NotBefore = *policy, 0, time.Time{}
		}
		return nil
	})
	return err
}

func (p *progress) restoreProfiles() {
	profiles := p.profiles.In(p.tx.Batch)
	for name := range p.byName {
		profiles.Delete(name)
	}
	for name, previous := range p.previous.Profiles {
		profiles.Put(name, previous)
	}
	p.history.In(p.tx.Batch).Delete(historyKey)
}
