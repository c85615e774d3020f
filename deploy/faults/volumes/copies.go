package main

import (
	"context"
	"errors"
	"fmt"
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

// moveTo makes an instance run on a machine.
func (t *trial) moveTo(ctx context.Context, i instance, m *machine) error {
	if err := t.confirm(ctx, i); err != nil {
		return err
	}
	return retry(ctx, func() error {
		t.try(ctx, "service move %s --to %s", i.args(), m.Name) // fails if it is already there
		if host, err := t.hostOf(ctx, i); host != m.Name {
			return errors.Join(fmt.Errorf("%s has not moved to %s", i, m.Name), err)
		}
		return nil
	})
}

// recoverFromCopy cuts the power of an instance's machine, continues from the standby copy, and starts the machine again.
func (t *trial) recoverFromCopy(ctx context.Context) error {
	i, m := pick(t, instances), t.machines[t.subject]
	if err := t.moveTo(ctx, i, m); err != nil {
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
