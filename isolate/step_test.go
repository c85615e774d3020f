package isolate_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"muster/isolate"
	"muster/isolate/isolatetest"
)

// step is a fake Step that records its calls and fails those listed in broken.
type step struct {
	name   string
	did    *[]string
	broken map[string]error
	held   []isolate.ID
}

func (s *step) Name() string { return s.name }

func (s *step) do(verb string, id isolate.ID) error {
	*s.did = append(*s.did, fmt.Sprintf("%s %s %s", verb, s.name, id))
	return s.broken[verb]
}

func (s *step) Prepare(_ context.Context, spec *isolate.Spec) error {
	spec.Env = append(spec.Env, "BY="+s.name)
	return s.do("prepare", spec.ID)
}

func (s *step) Cleanup(_ context.Context, id isolate.ID) error { return s.do("clean", id) }

func (s *step) List() ([]isolate.ID, error) { return s.held, s.broken["list"] }

func TestStepsRunInOrderAndCleanUpInReverse(t *testing.T) {
	var did []string
	fake := isolatetest.NewDriver(nil)
	d := isolate.WithSteps(fake, &step{name: "image", did: &did}, &step{name: "network", did: &did})
	for range 2 { // a running container is not prepared again
		if _, err := d.Start(t.Context(), isolate.Spec{ID: "c"}); err != nil {
			t.Fatal(err)
		}
	}
	if err := d.Destroy(t.Context(), "c"); err != nil {
		t.Fatal(err)
	}
	want := []string{"prepare image c", "prepare network c", "clean network c", "clean image c"}
	if !slices.Equal(did, want) {
		t.Errorf("did %q, want %q", did, want)
	}
}

func TestFailedStepPreventsStart(t *testing.T) {
	var did []string
	fake := isolatetest.NewDriver(nil)
	full := errors.New("disk full")
	d := isolate.WithSteps(fake, &step{name: "image", did: &did, broken: map[string]error{"prepare": full, "clean": full}},
		&step{name: "network", did: &did})
	_, err := d.Start(t.Context(), isolate.Spec{ID: "c"})
	if !errors.Is(err, full) || !strings.Contains(err.Error(), "image of container c") {
		t.Errorf("start: %v", err)
	}
	if len(fake.Running()) != 0 {
		t.Error("the container was started although a preparation step failed")
	}
	if err := d.Destroy(t.Context(), "c"); !errors.Is(err, full) {
		t.Errorf("destroy: %v", err)
	}
	want := []string{"prepare image c", "clean network c", "clean image c"}
	if !slices.Equal(did, want) {
		t.Errorf("did %q, want %q", did, want)
	}
}

func TestTransientContainerIsPreparedButNotCleanedUp(t *testing.T) {
	var did []string
	d := isolate.WithSteps(isolatetest.NewDriver(nil), &step{name: "secret", did: &did})
	_, err := d.Start(t.Context(), isolate.Spec{ID: "c", Transient: true})
	if err := errors.Join(err, d.Destroy(t.Context(), "c")); err != nil {
		t.Fatal(err)
	}
	if want := []string{"prepare secret c"}; !slices.Equal(did, want) {
		t.Errorf("did %q, want %q", did, want)
	}
}

func TestHungStartTimesOut(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := isolate.WithSteps(isolatetest.NewDriver(func(isolate.Spec) isolatetest.Behavior {
			return isolatetest.Behavior{Hold: make(chan struct{})}
		}))
		if _, err := d.Start(t.Context(), isolate.Spec{ID: "c"}); !errors.Is(err, isolate.ErrStart) {
			t.Errorf("start: %v", err)
		}
	})
}

// unknowing is a driver that knows no containers.
type unknowing struct{ isolate.Driver }

func (unknowing) Destroy(context.Context, isolate.ID) error { return isolate.ErrUnknownContainer }

func TestCleanupErrorOverridesUnknownContainer(t *testing.T) {
	var did []string
	busy := errors.New("busy")
	broken := map[string]error{"clean": busy}
	d := isolate.WithSteps(unknowing{}, &step{name: "network", did: &did, broken: broken})
	if err := d.Destroy(t.Context(), "c"); !errors.Is(err, busy) || errors.Is(err, isolate.ErrUnknownContainer) {
		t.Errorf("Destroy() returned %v, want the step's error so that callers retry", err)
	}
	delete(broken, "clean")
	if err := d.Destroy(t.Context(), "c"); !errors.Is(err, isolate.ErrUnknownContainer) {
		t.Errorf("destroy: %v", err)
	}
}

func TestListIncludesPreparedContainers(t *testing.T) {
	fake := isolatetest.NewDriver(nil)
	d := isolate.WithSteps(fake, &step{name: "network", held: []isolate.ID{"b", "a"}})
	if _, err := fake.Start(t.Context(), isolate.Spec{ID: "b"}); err != nil {
		t.Fatal(err)
	}
	ids, err := d.List()
	if err != nil || !slices.Equal(ids, []isolate.ID{"a", "b"}) {
		t.Errorf("list: %v %v", ids, err)
	}
}

func TestStartReasonDoesNotRepeatItself(t *testing.T) {
	for want, cause := range map[string]error{
		"image nginx: not found": fmt.Errorf("%w: image nginx: not found", isolate.ErrStart),
		"image: disk full":       errors.New("disk full"),
	} {
		failing := &step{name: "image", did: new([]string), broken: map[string]error{"prepare": cause}}
		_, err := isolate.WithSteps(isolatetest.NewDriver(nil), failing).Start(t.Context(), isolate.Spec{ID: "c"})
		if got := isolate.StartFailureReason(err); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
