package check

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"muster/isolate"
	"muster/isolate/isolatetest"
	"muster/offers/mesos"
)

var parent = isolate.Spec{Parent: "task"}

// driver returns a fake driver with a running task container. script controls the check commands.
func driver(t *testing.T, script func(isolate.Spec) isolatetest.Behavior) *isolatetest.Driver {
	t.Helper()
	d := isolatetest.NewDriver(func(s isolate.Spec) isolatetest.Behavior {
		if s.ID == parent.Parent {
			return isolatetest.Behavior{}
		}
		return script(s)
	})
	if _, err := d.Start(t.Context(), isolate.Spec{ID: parent.Parent}); err != nil {
		t.Fatal(err)
	}
	return d
}

func exitingDriver(t *testing.T, exit isolate.Exit) *isolatetest.Driver {
	return driver(t, func(isolate.Spec) isolatetest.Behavior { return isolatetest.Behavior{Exit: &exit} })
}

func keepRunning(isolate.Spec) isolatetest.Behavior { return isolatetest.Behavior{} }

// wantNoneLeft fails the test if a command's container was left behind.
func wantNoneLeft(t *testing.T, d *isolatetest.Driver) {
	t.Helper()
	if left, _ := d.List(); len(left) != 1 {
		t.Errorf("unexpected containers were left behind: %v", left)
	}
}

func TestCommandProbeOfExitedContainerIsUnavailable(t *testing.T) {
	d := driver(t, keepRunning)
	if err := d.Exit(parent.Parent, isolate.Exit{}); err != nil {
		t.Fatal(err)
	}
	if _, err := Command(d, parent)(t.Context()); !errors.Is(err, ErrUnavailable) {
		t.Error(err)
	}
	if err := d.Destroy(t.Context(), parent.Parent); err != nil {
		t.Fatal(err)
	}
	if _, err := Command(d, parent)(t.Context()); !errors.Is(err, ErrUnavailable) {
		t.Error(err)
	}
}

func TestCommandProbeTranslatesExitStatus(t *testing.T) {
	for _, c := range []struct {
		name string
		exit isolate.Exit
		code int32
		err  string
		free bool // expect ErrUnavailable
	}{
		{"code", isolate.Exit{Code: 3}, 3, "", false},
		{"signal", isolate.Exit{Signal: 11}, 0, "segmentation fault", false},
		{"out of memory", isolate.Exit{Signal: 9, OOM: true}, 0, "out of memory", false},
		{"ended with its container", isolate.Exit{Signal: 9}, 0, "killed", true},
		{"lost", isolate.Exit{Lost: true, Message: "shim died"}, 0, "shim died", true},
		{"no such program", isolate.Exit{Code: 127, Message: "no such file"}, 0, "could not be started: no such file", false},
	} {
		t.Run(c.name, func(t *testing.T) {
			d := exitingDriver(t, c.exit)
			s, err := Command(d, parent)(t.Context())
			if c.err == "" && (err != nil || s.GetCommand().GetExitCode() != c.code || s.GetCommand().ExitCode == nil) {
				t.Errorf("%v, %v", s, err)
			}
			if c.err != "" && (err == nil || !strings.Contains(err.Error(), c.err) || errors.Is(err, ErrUnavailable) != c.free) {
				t.Errorf("%v, %v", s, err)
			}
			wantNoneLeft(t, d)
		})
	}
}

func TestCommandProbeClassifiesStartErrors(t *testing.T) {
	for _, c := range []struct {
		err  error
		free bool
	}{{fmt.Errorf("%w: no such program", isolate.ErrStart), false}, {errors.New("no cgroup"), true}} {
		d := driver(t, func(isolate.Spec) isolatetest.Behavior { return isolatetest.Behavior{StartErr: c.err} })
		if _, err := Command(d, parent)(t.Context()); err == nil || errors.Is(err, ErrUnavailable) != c.free {
			t.Errorf("%v: %v", c.err, err)
		}
	}
}

func TestCommandProbeIsKilledOnTimeout(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := driver(t, keepRunning)
		_, reports := probed(t, Schedule{Timeout: 2 * time.Second, Interval: time.Hour}, nil, time.Minute, Command(d, parent))
		if want := []string{"2s 0 timed out after 2s"}; !slices.Equal(reports, want) {
			t.Errorf("reported %v, want %v", reports, want)
		}
		wantNoneLeft(t, d)
	})
}

// stuck is a driver whose Destroy fails the given number of times.
type stuck struct {
	*isolatetest.Driver
	times int
}

func (s *stuck) Destroy(ctx context.Context, id isolate.ID) error {
	if s.times--; s.times >= 0 {
		return errors.New("busy")
	}
	return s.Driver.Destroy(ctx, id)
}

func TestCommandProbeWaitsForRemovalOfPreviousRun(t *testing.T) {
	d := &stuck{Driver: exitingDriver(t, isolate.Exit{}), times: 2}
	probe := Command(d, parent)
	for i, free := range []bool{true, true, false} {
		if _, err := probe(t.Context()); errors.Is(err, ErrUnavailable) != free || !free && err != nil {
			t.Errorf("probe %d: %v", i, err)
		}
	}
	wantNoneLeft(t, d.Driver)
}

func TestCommandProbeHasOwnEnvAndContainerUser(t *testing.T) {
	var got isolate.Spec
	d := driver(t, func(s isolate.Spec) isolatetest.Behavior {
		got = s
		return isolatetest.Behavior{Exit: &isolate.Exit{}}
	})
	secret := &mesos.Secret{Type: mesos.Secret_VALUE.Enum(), Value: &mesos.Secret_Value{Data: []byte("hush")}}
	command := &mesos.CommandInfo{
		Value: new("test"), User: new("root"),
		Environment: &mesos.Environment{Variables: []*mesos.Environment_Variable{
			{Name: new("B"), Value: new("3")}, {Name: new("S"), Type: mesos.Environment_Variable_SECRET.Enum(), Secret: secret},
		}},
	}
	target := Target{ID: "task", Driver: d}
	for name, probe := range map[string]Probe{
		"check":        target.CheckProbe(&mesos.CheckInfo{Type: mesos.CheckInfo_COMMAND.Enum(), Command: &mesos.CheckInfo_Command{Command: command}}),
		"health check": target.HealthProbe(&mesos.HealthCheck{Type: mesos.HealthCheck_COMMAND.Enum(), Command: command}),
	} {
		if _, err := probe(t.Context()); err != nil {
			t.Fatal(err)
		}
		if !got.Debug || !got.Transient || got.Parent != "task" || got.User != "" || !strings.HasPrefix(string(got.ID), "check-") ||
			!slices.Equal(got.Env, []string{"B=3", "S=hush"}) || got.Command != command {
			t.Errorf("%s: %+v", name, got)
		}
	}
}

func TestCheckOfUnknownTypeIsUnavailable(t *testing.T) {
	for _, probe := range []Probe{Target{}.CheckProbe(&mesos.CheckInfo{}), Target{}.HealthProbe(&mesos.HealthCheck{})} {
		if _, err := probe(t.Context()); !errors.Is(err, ErrUnavailable) {
			t.Error(err)
		}
	}
}

// A check command that hangs while starting or running must not keep other probes from running.
func TestHungCommandDoesNotBlockOtherProbes(t *testing.T) {
	for name, begins := range map[string]bool{"runs": true, "does not start": false} {
		synctest.Test(t, func(t *testing.T) {
			var hangs isolatetest.Behavior
			if !begins {
				hangs.Hold = make(chan struct{})
			}
			d := driver(t, func(s isolate.Spec) isolatetest.Behavior {
				if s.Command.GetValue() == "hang" {
					return hangs
				}
				return isolatetest.Behavior{Exit: &isolate.Exit{}}
			})
			ctx, stop := context.WithTimeout(t.Context(), time.Minute)
			defer stop()
			turns, seen := make(chan struct{}, 1), 0
			var plans sync.WaitGroup
			for _, line := range []string{"hang", "answer"} {
				spec := parent
				spec.Command = &mesos.CommandInfo{Value: &line}
				plans.Go(func() {
					Schedule{Interval: 10 * time.Second}.Run(ctx, turnOf(turns), Command(d, spec), func(*mesos.CheckStatusInfo, error) { seen++ })
				})
				time.Sleep(time.Second)
			}
			plans.Wait()
			if seen != 6 || len(turns) != 0 {
				t.Errorf("%s: got %d results in a minute with %d slots still held, want 6 and 0",
					name, seen, len(turns))
			}
			if begins {
				wantNoneLeft(t, d)
			}
		})
	}
}

func TestShortagesAndCleanupAfterSuccessAreNotFailures(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		failingStart := func(err error) isolate.Driver {
			return driver(t, func(isolate.Spec) isolatetest.Behavior { return isolatetest.Behavior{StartErr: err} })
		}
		for name, c := range map[string]struct {
			driver isolate.Driver
			fails  bool
		}{
			"EMFILE":                {failingStart(syscall.EMFILE), false},
			"ENOMEM":                {failingStart(syscall.ENOMEM), false},
			"EIO":                   {failingStart(syscall.EIO), true},
			"cleanup after success": {&stuck{exitingDriver(t, isolate.Exit{}), 100}, false},
			"cleanup after failure": {&stuck{exitingDriver(t, isolate.Exit{Code: 1}), 100}, true},
		} {
			_, reports := probed(t, Schedule{Interval: time.Second}, nil, 5500*time.Millisecond, Command(c.driver, parent))
			if (len(reports) > 0) != c.fails {
				t.Errorf("%s: reported %q", name, reports)
			}
		}
	})
}
