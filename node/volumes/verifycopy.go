package volumes

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"muster/node/agent/volume"
	"muster/node/volumes/mirror"
	"muster/node/volumes/wire"
)

// damagedPass begins the ID of the pass of a damaged copy. No source knows that ID, so the next pass compares
// all data.
const damagedPass = "modified"

// markDamaged stores the verdict with the copy. files is a result of nameDamagedFiles.
func (set *copySet) markDamaged(files string) error {
	id := damagedPass + rand.Text()
	return set.update(func(_ int, state *volume.Copy) {
		state.Pass = id
		state.Verified = time.Time{}
		state.Damage = cmp.Or(files, state.Damage)
	})
}

// isDamage reports whether an error from reading a copy means that it has lost data.
func isDamage(err error) bool {
	causes := []error{mirror.ErrMismatch, unix.EIO, unix.EUCLEAN, unix.EBADMSG}
	return slices.ContainsFunc(causes, func(cause error) bool { return errors.Is(err, cause) })
}

func (set *copySet) isDamaged() bool {
	return slices.ContainsFunc(set.states, func(state volume.Copy) bool {
		return strings.HasPrefix(state.Pass, damagedPass)
	})
}

// basePass returns the pass from which the next one continues. It is one that makes the source compare all data if the
// volumes are from different passes, or if the copy has got its first content digest without being read.
func (set *copySet) basePass() string {
	if set.pass() != "" && slices.ContainsFunc(set.states, func(s volume.Copy) bool { return s.Pass != set.pass() }) {
		return "mixed-" + set.pass()
	}
	if state := set.states[0]; set.pass() != "" && state.Content != 0 && state.Verified.IsZero() {
		return "unverified-" + set.pass()
	}
	return set.pass()
}

// describeState adds the state of a copy to the history of its volumes.
func (c *call) describeState(set *copySet) wire.Result {
	state := set.states[0]
	result := c.describeHistory()
	result.Time = state.Time
	result.Verified = state.Verified
	result.Damaged = set.isDamaged()
	result.Damage = state.Damage
	return result
}

// serveCheck takes no lock, so it neither waits for a pass nor cancels it.
func (c *call) serveCheck() wire.Result {
	set := &copySet{}
	for _, v := range c.volumes {
		state, err := volume.ReadCopy(v.Dir)
		if err != nil || v.History.Generation > 0 { // any use of the copy reports the error
			return c.describeHistory()
		}
		set.states = append(set.states, state)
	}
	return c.describeState(set)
}

// reportDamage returns err. If that tells that a held copy has failed verification, it also schedules the repair.
func (c *call) reportDamage(ctx context.Context, err error) error {
	if c.held == nil || !errors.Is(err, mirror.ErrMismatch) {
		return err
	}
	files := c.held.nameDamagedFiles(ctx)
	c.held.server.cfg.Log.Warn("a standby copy is damaged", "volume_id", c.Volumes[0].ID, "files", files, "err", err)
	text := fmt.Sprintf("the standby copy is damaged: %s; the next pass repairs it if its source is available, "+
		"otherwise use a backup", cmp.Or(files, wire.UnnamedDamage))
	return errors.Join(&wire.Error{Message: text, Damaged: true, Damage: files}, c.held.markDamaged(files))
}

// serveVerifyCopy relies on guardCopy to hold the copy.
func (c *call) serveVerifyCopy(ctx context.Context) (wire.Result, error) {
	c.report(func() wire.Progress { return wire.Progress{Step: "verifying"} })
	for n, want := range c.digests {
		if err := want.Verify(ctx, c.roots[n]); isDamage(err) {
			return wire.Result{}, c.reportDamage(ctx, errors.Join(mirror.ErrMismatch, err))
		} else if err != nil {
			return wire.Result{}, err
		}
	}
	if c.digests[0].Content == 0 || c.held.isDamaged() {
		return c.describeState(c.held), nil
	}
	now := time.Now()
	if err := c.held.update(func(_ int, state *volume.Copy) { state.Verified = now }); err != nil {
		c.held.server.cfg.Log.Warn("failed to record the verification of a standby copy", "err", err)
	}
	result := c.describeState(c.held)
	result.Verified = now
	return result, nil
}
