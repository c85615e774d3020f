package selfcheck

import (
	"log/slog"
	"os"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"muster/offers/extension/fitness"
)

var broken = []fitness.Fault{{Cause: "broken", Remedy: "repair it"}}

// fakeMachine answers the checks of a running Monitor.
type fakeMachine struct {
	*Monitor

	mu                sync.Mutex
	faults            fitness.Report
	err               error
	checks, restarted int
}

func startMachine(t *testing.T, faults fitness.Report) *fakeMachine {
	f := &fakeMachine{faults: faults}
	f.Monitor = New(Config{
		Containers: func() []fitness.Fault {
			f.mu.Lock()
			defer f.mu.Unlock()
			f.checks++
			return f.faults.Containers
		},
		Network: func() ([]fitness.Fault, error) {
			f.mu.Lock()
			defer f.mu.Unlock()
			return f.faults.Network, f.err
		},
		RestoreNetwork: func() { f.restarted++ },
		Log:            slog.New(slog.DiscardHandler),
	})
	go f.Run(t.Context())
	return f
}

func (f *fakeMachine) set(faults fitness.Report, err error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.faults = faults
	f.err = err
}

func (f *fakeMachine) expect(t *testing.T, want fitness.Report) {
	t.Helper()
	synctest.Sleep(2 * interval)
	if got, _ := f.Current(); !got.Equal(want) {
		t.Fatalf("got %+v, want %+v", got, want)
	}
}

func TestFaultsAppearAfterFailureAndClearByThemselves(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := startMachine(t, fitness.Report{Containers: broken})
		if got, _ := f.Current(); got.Fit() {
			t.Fatal("a new Monitor has not checked the containers")
		}
		f.set(fitness.Report{}, nil)
		f.expect(t, fitness.Report{})

		f.set(fitness.Report{Network: broken}, nil)
		f.CheckNetwork()
		f.expect(t, fitness.Report{Network: broken})

		// A fault of the containers hides that of the network only while it lasts.
		f.set(fitness.Report{Containers: broken, Network: broken}, nil)
		f.expect(t, fitness.Report{Containers: broken})
		f.set(fitness.Report{Network: broken}, nil)
		f.expect(t, fitness.Report{Network: broken})

		f.set(fitness.Report{}, nil)
		f.expect(t, fitness.Report{})
		if f.restarted != 1 {
			t.Errorf("the network was restored %d times, want once", f.restarted)
		}
	})
}

func TestInconclusiveCheckChangesNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := startMachine(t, fitness.Report{})
		f.set(fitness.Report{Network: broken}, os.ErrDeadlineExceeded)
		f.CheckNetwork()
		f.expect(t, fitness.Report{})

		f.set(fitness.Report{Network: broken}, nil)
		f.CheckNetwork()
		f.expect(t, fitness.Report{Network: broken})
		f.set(fitness.Report{}, os.ErrDeadlineExceeded)
		f.expect(t, fitness.Report{Network: broken})
	})
}

func TestHealthyMachineIsCheckedOnlyOnRequest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := startMachine(t, fitness.Report{})
		for range 100 {
			f.CheckContainers()
			synctest.Wait()
		}
		time.Sleep(time.Hour)
		f.expect(t, fitness.Report{})
		if f.checks != 3 {
			t.Errorf("got %d checks, want one at the start and two for the burst of failures", f.checks)
		}
	})
}
