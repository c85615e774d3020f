package isolatetest

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"sync"
	"syscall"
	"time"

	"muster/isolate"
	"muster/offers/mesos"
	"muster/offers/resource"
)

// Behavior scripts what a container of the fake Driver does.
type Behavior struct {
	StartErr   error                // error for Start to return; wrap isolate.ErrStart to simulate a bad command
	Hold       <-chan struct{}      // if set, Start blocks until it is closed or ctx is canceled
	Exit       *isolate.Exit        // if set, the container exits with this status right after it starts
	IgnoreTerm bool                 // the container survives SIGTERM and SIGINT
	Networks   []*mesos.NetworkInfo // networks to report if Spec.Network is nil
	ControlErr error                // error for LimitCPU, Freeze, Thaw and Resize to return
}

// Driver is a fake isolate.Driver that runs no processes. Create it with NewDriver. Containers run until Exit, a
// terminating signal or Destroy. To simulate containers that survive an agent restart, pass the same Driver to the next
// agent.
type Driver struct {
	script func(isolate.Spec) Behavior

	mu         sync.Mutex
	containers map[isolate.ID]*container
	destroyed  map[isolate.ID]bool
	changed    chan struct{} // closed and replaced whenever a container changes
	pid        int
}

var (
	_ isolate.Driver  = (*Driver)(nil)
	_ isolate.Control = (*Driver)(nil)
)

type container struct {
	spec         isolate.Spec
	behaviour    Behavior
	status       isolate.Status
	running      bool
	signals      []int
	signalledAll bool // the last signal went to all processes
	exit         *isolate.Exit
	done         chan struct{} // closed when the container has exited
	starts       int
	cpus         float64 // current CPU limit; +Inf if unlimited
	frozen       bool
}

// NewDriver returns a Driver that calls script to get each container's behaviour. If script is nil, containers run
// until they are stopped.
func NewDriver(script func(isolate.Spec) Behavior) *Driver {
	if script == nil {
		script = func(isolate.Spec) Behavior { return Behavior{} }
	}
	return &Driver{
		script:     script,
		containers: make(map[isolate.ID]*container),
		destroyed:  make(map[isolate.ID]bool),
		changed:    make(chan struct{}),
		pid:        1000,
	}
}

// Start starts a fake container, at most once per ID.
func (d *Driver) Start(ctx context.Context, spec isolate.Spec) (isolate.Status, error) {
	behaviour := d.script(spec)
	if behaviour.Hold != nil {
		select {
		case <-behaviour.Hold:
		case <-ctx.Done():
			return isolate.Status{}, context.Cause(ctx)
		}
	}
	if behaviour.StartErr != nil {
		return isolate.Status{}, behaviour.StartErr
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	if c, ok := d.containers[spec.ID]; ok {
		c.starts++
		return c.status, nil
	}
	if err := d.checkParent(spec); err != nil {
		return isolate.Status{}, err
	}
	d.pid++
	c := &container{
		spec: spec, behaviour: behaviour, running: true, starts: 1, done: make(chan struct{}), cpus: math.Inf(1),
		status: isolate.Status{
			Boot: spec.Boot, InitStep: spec.Step != nil, Batch: spec.Batch && !spec.Revocable && spec.Parent == "",
			PID:     d.pid,
			Cgroups: map[string]string{"": "/sys/fs/cgroup/muster/" + string(spec.ID)},
			Started: time.Now(),
		},
	}
	c.status.Networks = behaviour.Networks
	if spec.Network != nil {
		c.status.Networks = spec.Network.Infos
	}
	d.containers[spec.ID] = c
	if behaviour.Exit != nil {
		d.terminate(c, *behaviour.Exit)
	}
	d.notify()
	return c.status, nil
}

// checkParent returns an error if the container's parent is not running or is frozen.
func (d *Driver) checkParent(spec isolate.Spec) error {
	if spec.Parent == "" {
		return nil
	}
	parent, ok := d.containers[spec.Parent]
	switch {
	case !ok || !parent.running:
		return fmt.Errorf("container %s: %w: its parent %s is not running", spec.ID, isolate.ErrStart, spec.Parent)
	case parent.frozen:
		return fmt.Errorf("container %s: %w: %s", spec.ID, isolate.ErrFrozen, spec.Parent)
	}
	return nil
}

// Status returns the status of a container that was started and not yet destroyed.
func (d *Driver) Status(id isolate.ID) (isolate.Status, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	c, err := d.lookup(id)
	if err != nil {
		return isolate.Status{}, err
	}
	return c.status, nil
}

// Wait blocks until the container exits.
func (d *Driver) Wait(ctx context.Context, id isolate.ID) (isolate.Exit, error) {
	d.mu.Lock()
	c, err := d.lookup(id)
	d.mu.Unlock()
	if err != nil {
		return isolate.Exit{}, err
	}
	select {
	case <-c.done:
		return *c.exit, nil
	case <-ctx.Done():
		return isolate.Exit{}, context.Cause(ctx)
	}
}

// Signal records sig, and terminates the container as the kernel would.
func (d *Driver) Signal(id isolate.ID, sig int, all bool) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	c, err := d.lookup(id)
	if err != nil {
		return err
	}
	c.signals = append(c.signals, sig)
	c.signalledAll = all
	switch syscall.Signal(sig) {
	case syscall.SIGKILL:
		d.terminate(c, isolate.Exit{Signal: sig})
	case syscall.SIGTERM, syscall.SIGINT:
		if !c.behaviour.IgnoreTerm {
			d.terminate(c, isolate.Exit{Signal: sig})
		}
	}
	d.notify()
	return nil
}

// LimitCPU records the limit.
func (d *Driver) LimitCPU(id isolate.ID, cpus float64) error {
	return d.control(id, func(c *container) { c.cpus = cpus })
}

// Freeze records that the container is frozen.
func (d *Driver) Freeze(id isolate.ID) error {
	return d.control(id, func(c *container) { c.frozen = true })
}

// Thaw records that the container is no longer frozen.
func (d *Driver) Thaw(id isolate.ID) error {
	return d.control(id, func(c *container) { c.frozen = false })
}

func (d *Driver) control(id isolate.ID, change func(*container)) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	c, err := d.lookup(id)
	if err != nil {
		return err
	}
	if c.behaviour.ControlErr != nil {
		return c.behaviour.ControlErr
	}
	change(c)
	d.notify()
	return nil
}

// Throttling returns a container's current CPU limit, which is +Inf if there is none, and whether it is frozen.
func (d *Driver) Throttling(id isolate.ID) (cpus float64, frozen bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if c, ok := d.containers[id]; ok {
		return c.cpus, c.frozen
	}
	return math.Inf(1), false
}

// Resize records the container's new resources and limits, which Spec then returns.
func (d *Driver) Resize(id isolate.ID, resources resource.Set, limits map[string]float64) error {
	var refused error
	err := d.control(id, func(c *container) {
		if refused = isolate.CheckCPURevocability(c.spec.Revocable, resources); refused == nil {
			c.spec.Resources, c.spec.Limits = resources, limits
		}
	})
	return errors.Join(err, refused)
}

// ScaleProcessLimit has no effect, because the container has no processes.
func (d *Driver) ScaleProcessLimit(id isolate.ID, _ int) error {
	return d.control(id, func(*container) {})
}

// Remount records the container's new volumes, which Spec then returns.
func (d *Driver) Remount(id isolate.ID, _, now []isolate.Volume, _ []string) error {
	return d.control(id, func(c *container) { c.spec.Volumes = now })
}

// Destroy kills and removes the container.
func (d *Driver) Destroy(_ context.Context, id isolate.ID) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	if c, ok := d.containers[id]; ok {
		d.terminate(c, isolate.Exit{Signal: int(syscall.SIGKILL)})
		delete(d.containers, id)
		d.destroyed[id] = true
		d.notify()
	}
	return nil
}

// List returns all containers that were started and not yet destroyed.
func (d *Driver) List() ([]isolate.ID, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	return slices.Sorted(maps.Keys(d.containers)), nil
}

// Exit makes a running container exit. A zero exit.At is set to the current time.
func (d *Driver) Exit(id isolate.ID, exit isolate.Exit) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	c, err := d.lookup(id)
	if err != nil {
		return err
	}
	d.terminate(c, exit)
	d.notify()
	return nil
}

// Spec returns the container's Spec, including changes made by Resize and Remount.
func (d *Driver) Spec(id isolate.ID) (isolate.Spec, bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if c, ok := d.containers[id]; ok {
		return c.spec, true
	}
	return isolate.Spec{}, false
}

// Signals returns the signals sent to the container, oldest first.
func (d *Driver) Signals(id isolate.ID) []int {
	d.mu.Lock()
	defer d.mu.Unlock()
	if c, ok := d.containers[id]; ok {
		return slices.Clone(c.signals)
	}
	return nil
}

// SignalledAll reports whether the last signal went to all of a container's processes.
func (d *Driver) SignalledAll(id isolate.ID) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	c, ok := d.containers[id]
	return ok && c.signalledAll
}

// StartCount returns how often Start was called for a container that has not been destroyed.
func (d *Driver) StartCount(id isolate.ID) int {
	d.mu.Lock()
	defer d.mu.Unlock()
	if c, ok := d.containers[id]; ok {
		return c.starts
	}
	return 0
}

// Running returns the containers that have not exited.
func (d *Driver) Running() []isolate.ID {
	d.mu.Lock()
	defer d.mu.Unlock()
	var ids []isolate.ID
	for id, c := range d.containers {
		if c.running {
			ids = append(ids, id)
		}
	}
	slices.Sort(ids)
	return ids
}

// Destroyed reports whether the container was started and then destroyed.
func (d *Driver) Destroyed(id isolate.ID) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.destroyed[id]
}

// Await blocks until ok returns true. ok is called after every change to a container, and must not call the Driver's
// blocking methods.
func (d *Driver) Await(ctx context.Context, ok func() bool) error {
	for {
		d.mu.Lock()
		changed := d.changed
		d.mu.Unlock()
		if ok() {
			return nil
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
}

func (d *Driver) lookup(id isolate.ID) (*container, error) {
	if c, ok := d.containers[id]; ok {
		return c, nil
	}
	return nil, fmt.Errorf("container %s: %w", id, isolate.ErrUnknownContainer)
}

func (d *Driver) notify() {
	close(d.changed)
	d.changed = make(chan struct{})
}

// terminate makes a container and its nested containers exit.
func (d *Driver) terminate(c *container, exit isolate.Exit) {
	c.setExit(exit)
	for _, nested := range d.containers {
		if nested.spec.Parent == c.spec.ID && nested.running {
			d.terminate(nested, isolate.Exit{Signal: int(syscall.SIGKILL)})
		}
	}
}

// setExit records how c exited. Only the first call has an effect.
func (c *container) setExit(exit isolate.Exit) {
	if c.exit != nil {
		return
	}
	if exit.At.IsZero() {
		exit.At = time.Now()
	}
	c.exit, c.running = &exit, false
	close(c.done)
}
