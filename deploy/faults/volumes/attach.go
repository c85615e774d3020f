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

// oldTaskWarning is a part of the output of an attachment that has not waited for the instance's task.
const oldTaskWarning = "the old task may still run"

// attachCopies gives a running instance its standby copy, and then the volume that this has retained. The round's fault
// may cut off the instance during either step.
func (t *trial) attachCopies(ctx context.Context) error {
	i := pick(t, instances)
	standby, err := t.prepareStandby(ctx, i)
	if err != nil {
		return err
	}
	warned, err := t.attach(ctx, i, standby.InstanceID)
	if err != nil {
		return err
	}
	return t.attachRetained(ctx, i, standby.InstanceID, warned)
}

// attachWhileCutOff is like attachCopies, but the instance's machine is always cut off during the first step.
func (t *trial) attachWhileCutOff(ctx context.Context) error {
	i, m := pick(t, instances), t.machines[t.subject]
	if err := t.moveTo(ctx, i, m); err != nil {
		return err
	}
	standby, err := t.prepareStandby(ctx, i)
	if err != nil {
		return err
	}

	repair, err := partition(ctx, m)
	if err != nil {
		return err
	}
	warned, err := t.attach(ctx, i, standby.InstanceID)
	if err == nil && !warned {
		err = fmt.Errorf("the attachment has not warned that %s may still run on %s", i, m.Name)
	}
	if err := errors.Join(err, testbed.Pause(ctx, t.upTo(4*time.Second)), repair()); err != nil {
		return err
	}
	return t.attachRetained(ctx, i, standby.InstanceID, warned)
}

// attach gives an instance a copy. Its old task may outlive the start of the new one only if the command has warned of
// that. The tasks start before the command returns, so the journal permits it first.
func (t *trial) attach(ctx context.Context, i instance, id string) (warned bool, err error) {
	_, index, _ := strings.Cut(string(i), "-")
	t.journal.record("overlap", i, nil)
	err = retry(ctx, func() error {
		out, err := t.console.runCombined(ctx, t.console.daemon.Muster, "volume", "recover", id, "--index", index)
		logf("muster volume recover %s --index %s: %q, %v", id, index, out, err)
		// A failed attempt may have started the move, and lost the response with the warning.
		warned = warned || err != nil || strings.Contains(out, oldTaskWarning)
		return err
	})
	if err := errors.Join(err, t.awaitMove(ctx, i)); err != nil {
		return warned, err
	}
	if !warned {
		t.journal.record("exclusive", i, nil)
	}
	return warned, nil
}

// attachRetained gives an instance the volume that the attachment of a copy has retained. warned is the result of that
// attachment.
func (t *trial) attachRetained(ctx context.Context, i instance, copyID string, warned bool) error {
	if err := errors.Join(t.saveSnapshot(ctx), testbed.Pause(ctx, t.upTo(4*time.Second))); err != nil {
		return err
	}
	retained, err := t.findRetained(ctx, i)
	if err != nil {
		return err
	}
	if warned {
		if err := t.awaitOldTask(ctx, retained); err != nil {
			return err
		}
	}

	t.journal.record("revert", i, nil)
	warned, err = t.attach(ctx, i, retained)
	if err != nil || !warned {
		return err
	}
	return t.awaitOldTask(ctx, copyID)
}

// findRetained returns the instance ID of the volume that an instance's last move has retained.
func (t *trial) findRetained(ctx context.Context, i instance) (id string, _ error) {
	err := retry(ctx, func() error {
		moves, err := t.list(ctx, "moves")
		for _, m := range slices.Backward(moves) {
			if m.instance() == i && m.RetainedInstanceID != "" {
				id = m.RetainedInstanceID
				return nil
			}
		}
		return errors.Join(fmt.Errorf("no volume of %s was retained: %+v", i, moves), err)
	})
	return id, err
}

// awaitOldTask waits until all machines have returned, and none runs a task on the volumes with an instance ID.
func (t *trial) awaitOldTask(ctx context.Context, instanceID string) error {
	for _, m := range t.machines {
		if err := t.awaitAgent(ctx, m); err != nil {
			return err
		}
	}
	return retry(ctx, func() error {
		var list struct{ Tasks []struct{ ID, State string } }
		if err := t.get(ctx, "/tasks?limit=100000", &list); err != nil {
			return err
		}
		for _, task := range list.Tasks {
			mayRun := slices.Contains([]string{"TASK_RUNNING", "TASK_KILLING", "TASK_UNREACHABLE"}, task.State)
			if mayRun && strings.HasPrefix(task.ID, instanceID) {
				return fmt.Errorf("the old task %s is %s, although its machine has returned", task.ID, task.State)
			}
		}
		return nil
	})
}
