package world

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"muster/deploy/e2e/drift"
	"muster/deploy/testbed"
	"muster/node/client"
)

// repairLimit is how long after the end of a Drift fault the machine must be in order.
const repairLimit = 10 * time.Second

// drifts holds the state of Drift faults.
type drifts struct {
	changes []drift.Change // used in turn
	count   int
	active  map[int]activeDrift // by node
}

type activeDrift struct {
	drift.Change
	container drift.Container
}

func (w *World) prepareDrift() (err error) {
	w.drifts.active = map[int]activeDrift{}
	if w.drifts.changes, err = drift.All(); err != nil {
		return err
	}
	return drift.IsolateEtc(w.hosts[0]) // the hosts share the run's mount namespace
}

// LimitDrift makes Drift faults use only the changes that muster reports instead of repairing. It returns their number.
func (w *World) LimitDrift() int {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.drifts.changes = slices.DeleteFunc(w.drifts.changes, func(c drift.Change) bool { return c.Undo == nil })
	return len(w.drifts.changes)
}

// MachineChanges returns the number of changes that Drift faults have made.
func (w *World) MachineChanges() int {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.drifts.count
}

// startDrift makes the next change on a machine, if it runs a container and the version under test.
func (w *World) startDrift(i int) error {
	container, found := drift.FindContainer(w.hosts[i], w.dir(i))
	if d := w.Machines[i]; !found || !d.Running() || d.Muster != w.cfg.Muster {
		return nil
	}
	change := w.drifts.changes[(w.cfg.Seed+uint64(w.drifts.count))%uint64(len(w.drifts.changes))]
	w.drifts.count++
	w.drifts.active[i] = activeDrift{change, container}
	if err := change.Apply(container); err != nil && container.Alive() {
		return fmt.Errorf("break %s: %w", change.Entry, err)
	}
	return nil
}

// endDrift undoes a change that muster only reports, and waits until the machine is in order.
func (w *World) endDrift(i int) error {
	a, active := w.drifts.active[i]
	if !active {
		return nil
	}
	delete(w.drifts.active, i)
	if a.Undo != nil {
		if err := a.Undo(a.container); err != nil && a.container.Alive() {
			return fmt.Errorf("restore %s: %w", a.Entry, err)
		}
	}
	api, err := w.Machines[i].Client(client.Config{})
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(context.Background(), repairLimit)
	defer cancel()
	var status struct{ Machine []any }
	timeout := testbed.Await(ctx, "the repair", func() bool {
		status.Machine = nil
		err = api.SendJSON(ctx, "GET", "/muster/v1/network", nil, &status)
		if err == nil && a.container.Alive() {
			err = a.container.Verify()
		}
		return err == nil && len(status.Machine) == 0 || !w.Machines[i].Running()
	})
	if timeout != nil {
		return fmt.Errorf("%s (%s) on %s, faults %v: %w", a.Entry, a.Name, w.name(i), status.Machine, errors.Join(timeout, err))
	}
	return nil
}
