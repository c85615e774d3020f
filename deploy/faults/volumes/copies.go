package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"muster/deploy/testbed"
)

// findCopy returns an instance's newest complete copy in a state.
func (t *trial) findCopy(ctx context.Context, i instance, state string) (newest item, _ error) {
	volumes, err := t.list(ctx, "volumes")
	for _, v := range volumes {
		if v.Index = v.CopyOf; v.instance() == i && v.State == state && v.Time.After(newest.Time) {
			newest = v
		}
	}
	if newest.Time.IsZero() {
		return newest, errors.Join(err, fmt.Errorf("%s has no %s copy: %+v", i, state, volumes))
	}
	return newest, nil
}

// awaitStandby waits for a pass that has begun after the given time.
func (t *trial) awaitStandby(ctx context.Context, i instance, after time.Time) (standby item, err error) {
	for end := time.Now().Add(t.interval + recoveryTimeout); time.Now().Before(end); {
		if standby, err = t.findCopy(ctx, i, "standby"); standby.Time.After(after) {
			return standby, nil
		}
		if err := testbed.Pause(ctx, 500*time.Millisecond); err != nil {
			return standby, err
		}
	}
	return standby, errors.Join(fmt.Errorf("%s has had no pass since %v", i, after), err)
}

// prepareStandby gives the services standby copies, which they keep in later rounds. It permits an instance to go back
// to its copy, which must have all writes so far.
func (t *trial) prepareStandby(ctx context.Context, i instance) (item, error) {
	if err := errors.Join(t.confirm(ctx, i), t.runServices(ctx, backupField, "standby: {intervalSeconds: 10}")); err != nil {
		return item{}, err
	}
	want := t.journal.current(i)
	standby, err := t.awaitStandby(ctx, i, time.Now())
	t.journal.record("restore", i, want)
	return standby, err
}

// recoverFromCopy cuts the power of an instance's machine, continues from the standby copy, and starts the machine again.
func (t *trial) recoverFromCopy(ctx context.Context) error {
	i, m := pick(t, instances), t.machines[t.subject]
	if err := t.confirm(ctx, i); err != nil {
		return err
	}
	if err := retry(ctx, func() error {
		t.try(ctx, "service move %s --to %s", i.args(), m.Name) // fails if it is already there
		if host, err := t.hostOf(ctx, i); host != m.Name {
			return errors.Join(fmt.Errorf("%s has not moved to %s", i, m.Name), err)
		}
		return nil
	}); err != nil {
		return err
	}
	if _, err := t.prepareStandby(ctx, i); err != nil {
		return err
	}
	if err := errors.Join(t.saveSnapshot(ctx), testbed.Pause(ctx, t.upTo(10*time.Second))); err != nil {
		return err
	}
	repair, err := cutPower(ctx, m)
	if err != nil {
		return err
	}
	err = retry(ctx, func() error {
		_, err := t.command(ctx, "volume recover %s", i.args())
		if err != nil && strings.Contains(err.Error(), "is available on") {
			return nil // a fault has hidden the success of an earlier attempt
		}
		return err
	})
	if err := errors.Join(err, repair()); err != nil {
		return err
	}

	// If the next fault cut the machine off before it has heard of the recovery, it would restart the instance.
	return t.awaitAgent(ctx, m)
}

// attachCopies gives a running instance its standby copy, and then the volume that this has retained.
func (t *trial) attachCopies(ctx context.Context) error {
	i := pick(t, instances)
	attach := func(id string) error {
		if err := t.awaitReachable(ctx, i); err != nil {
			return err
		}
		_, index, _ := strings.Cut(string(i), "-")
		return errors.Join(t.insist(ctx, "volume recover %s --index %s", id, index), t.awaitMove(ctx, i))
	}
	standby, err := t.prepareStandby(ctx, i)
	if err != nil {
		return err
	}
	if err := errors.Join(attach(standby.InstanceID), t.saveSnapshot(ctx), testbed.Pause(ctx, t.upTo(4*time.Second))); err != nil {
		return err
	}
	moves, err := t.list(ctx, "moves")
	for _, m := range slices.Backward(moves) {
		if m.instance() == i && m.RetainedInstanceID != "" {
			t.journal.record("revert", i, nil)
			return attach(m.RetainedInstanceID)
		}
	}
	return errors.Join(fmt.Errorf("no volume of %s was retained: %+v", i, moves), err)
}

// awaitReachable waits for the end of a fault that cuts off an instance's machine. An attachment during that fault would
// be a recovery, which leaves the old task running until its node returns.
func (t *trial) awaitReachable(ctx context.Context, i instance) error {
	var host string
	err := retry(ctx, func() (err error) {
		host, err = t.hostOf(ctx, i)
		return err
	})
	if err != nil || t.cutOff == nil || t.cutOff.Name != host {
		return err
	}
	<-t.faultOver
	return t.awaitAgent(ctx, t.cutOff)
}
