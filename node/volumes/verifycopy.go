package volumes

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"muster/node/agent/volume"
	"muster/node/volumes/mirror"
	"muster/node/volumes/wire"
)

// damagedPass begins the ID of the pass of a damaged copy. No source knows that ID, whatever its release, so the next
// pass compares all data.
const damagedPass = "modified"

func (set *copySet) markDamaged() error {
	id := damagedPass + rand.Text()
	return set.update(func(_ int, state *volume.Copy) { state.Pass, state.Verified = id, time.Time{} })
}

func (set *copySet) isDamaged() bool {
	return slices.ContainsFunc(set.states, func(state volume.Copy) bool {
		return strings.HasPrefix(state.Pass, damagedPass)
	})
}

// basePass returns the pass from which the next one continues. If an earlier release has left the copy unverified, and
// both nodes now have digests, it is one that makes the source compare all data. So it is if the volumes are from
// different passes.
func (set *copySet) basePass() string {
	if set.pass() != "" && slices.ContainsFunc(set.states, func(s volume.Copy) bool { return s.Pass != set.pass() }) {
		return "mixed-" + set.pass()
	}
	if state := set.states[0]; set.pass() != "" && state.Content != 0 && state.Verified.IsZero() {
		return "unverified-" + set.pass()
	}
	return set.pass()
}

// describeState adds the state of a held copy to the history of its volumes.
func (c *call) describeState() wire.Result {
	result := c.describeHistory()
	result.Time, result.Verified, result.Damaged = c.Time, c.held.states[0].Verified, c.held.isDamaged()
	return result
}

// reportDamage returns err. If that tells that a held copy has failed verification, it also schedules the repair.
func (c *call) reportDamage(err error) error {
	if c.held == nil || !errors.Is(err, mirror.ErrMismatch) {
		return err
	}
	c.held.server.cfg.Log.Warn("a standby copy is damaged", "volume_id", c.Volumes[0].ID)
	text := fmt.Sprintf("the standby copy is damaged: its content differs from the pass of %s; the next pass repairs it "+
		"if its source is available, otherwise use a backup", c.Time.UTC().Format(time.RFC3339))
	return errors.Join(&wire.Error{Message: text, Damaged: true}, c.held.markDamaged())
}

// serveVerifyCopy relies on guardCopy to hold the copy.
func (c *call) serveVerifyCopy(ctx context.Context) (wire.Result, error) {
	c.report(func() wire.Progress { return wire.Progress{Step: "verifying"} })
	for n, want := range c.digests {
		if err := want.Verify(ctx, c.roots[n]); err != nil {
			return wire.Result{}, c.reportDamage(err)
		}
	}
	if c.digests[0].Content == 0 || c.held.isDamaged() {
		return c.describeState(), nil
	}
	now := time.Now()
	if err := c.held.update(func(_ int, state *volume.Copy) { state.Verified = now }); err != nil {
		c.held.server.cfg.Log.Warn("failed to record the verification of a standby copy", "err", err)
	}
	result := c.describeState()
	result.Verified = now
	return result, nil
}
