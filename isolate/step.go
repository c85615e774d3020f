package isolate

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"muster/isolate/crash"
)

// Step prepares one thing that a container needs before its driver starts it: its
// image, its network, its volumes, the files it wants fetched. All methods may be
// called by many goroutines, for one container by one at a time, and again after
// any failure.
type Step interface {
	// Name is what errors call the step.
	Name() string
	// Prepare makes what spec asks for and writes into spec what the driver, and
	// the steps after this one, need. Done again, it finds what it made before.
	// An error that wraps ErrStart is the fault of who asked.
	Prepare(ctx context.Context, spec *Spec) error
	// Cleanup removes what Prepare made, also half of it. An ID it has never
	// heard of is no error.
	Cleanup(ctx context.Context, id ID) error
	// List names the containers for which there may be something to clean up.
	List() ([]ID, error)
}

// ErrCleanup: the container has ended and is no more, but something that a step made for it is.
var ErrCleanup = errors.New("not all of it is gone")

// longestStart is what a container has to begin once it is prepared.
const longestStart = 2 * time.Minute

// Stepwise is a Driver that prepares a container by steps, in their order, before
// it starts, and cleans up in the reverse order when it is destroyed.
type Stepwise struct {
	Driver
	steps []Step
}

// WithSteps returns driver with the steps done before it.
func WithSteps(driver Driver, steps ...Step) *Stepwise {
	return &Stepwise{Driver: driver, steps: steps}
}

// Start does all steps and starts the container. A container that was started
// before is not prepared again.
func (s *Stepwise) Start(ctx context.Context, spec Spec) (Status, error) {
	if status, err := s.Driver.Status(spec.ID); err == nil {
		return status, nil
	}
	for _, step := range s.steps {
		if err := ctx.Err(); err != nil {
			return Status{}, context.Cause(ctx)
		}
		if err := step.Prepare(ctx, &spec); err != nil {
			return Status{}, fmt.Errorf("%s of container %s: %w", step.Name(), spec.ID, err)
		}
		crash.At(crash.Made(step.Name()))
	}
	if spec.BeforeStart != nil {
		if err := spec.BeforeStart(); err != nil {
			return Status{}, err
		}
	}
	// With all that it needs there, a start takes milliseconds. One that hangs, on a file system
	// that does not answer for one, must not keep others from their turn.
	ctx, cancel := context.WithTimeoutCause(ctx, longestStart, fmt.Errorf("%w within %v", ErrStart, longestStart))
	defer cancel()
	return s.Driver.Start(ctx, spec)
}

// Destroy ends the container and cleans up after all steps, as far as it can: see ErrCleanup.
func (s *Stepwise) Destroy(ctx context.Context, id ID) error {
	unknown := s.Driver.Destroy(ctx, id)
	if unknown != nil && !errors.Is(unknown, ErrUnknownContainer) {
		return unknown // what it still uses must stay
	}
	crash.At(crash.Destroyed)
	var errs []error
	for _, step := range slices.Backward(s.steps) {
		if err := step.Cleanup(ctx, id); err != nil {
			errs = append(errs, fmt.Errorf("%s of container %s: clean up: %w", step.Name(), id, err))
		}
		crash.At(crash.CleanedUp(step.Name()))
	}
	if len(errs) > 0 {
		return fmt.Errorf("%w: %w", ErrCleanup, errors.Join(errs...)) // without unknown: there is something left
	}
	return unknown
}

// List names the containers that were started or prepared, and not destroyed.
func (s *Stepwise) List() ([]ID, error) {
	all, err := s.Driver.List()
	if err != nil {
		return nil, err
	}
	for _, step := range s.steps {
		some, err := step.List()
		if err != nil {
			return nil, fmt.Errorf("containers with a %s: %w", step.Name(), err)
		}
		all = append(all, some...)
	}
	slices.Sort(all)
	return slices.Compact(all), nil
}
