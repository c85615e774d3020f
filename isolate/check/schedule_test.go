package check

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/protobuf/proto"

	"muster/offers/mesos"
)

func exited(code int32) *mesos.CheckStatusInfo {
	return &mesos.CheckStatusInfo{Type: mesos.CheckInfo_COMMAND.Enum(), Command: &mesos.CheckStatusInfo_Command{ExitCode: &code}}
}

// turnOf returns an AcquireSlot that limits concurrent probes to the capacity of the turns channel.
func turnOf(turns chan struct{}) AcquireSlot {
	return func(ctx context.Context) (func(), error) {
		select {
		case turns <- struct{}{}:
			return sync.OnceFunc(func() { <-turns }), nil
		case <-ctx.Done():
			return nil, context.Cause(ctx)
		}
	}
}

// probed runs probes according to a plan for the duration d. It returns when each probe was called, and each report
// with its time.
func probed(t *testing.T, p Schedule, await AcquireSlot, d time.Duration, probe Probe) (calls []time.Duration, reports []string) {
	t.Helper()
	begun := time.Now()
	ctx, cancel := context.WithTimeout(t.Context(), d)
	defer cancel()
	p.Run(ctx, await, func(ctx context.Context) (*mesos.CheckStatusInfo, error) {
		calls = append(calls, time.Since(begun))
		return probe(ctx)
	}, func(s *mesos.CheckStatusInfo, err error) {
		reports = append(reports, fmt.Sprintf("%v %d %v", time.Since(begun), s.GetCommand().GetExitCode(), err))
	})
	return calls, reports
}

func TestPlanDefaultsMatchMesos(t *testing.T) {
	want := Schedule{Delay: 15 * time.Second, Interval: 10 * time.Second, Timeout: 20 * time.Second}
	for name, got := range map[string]Schedule{"check": ScheduleOf(&mesos.CheckInfo{}), "health check": ScheduleOf(&mesos.HealthCheck{})} {
		if got != want {
			t.Errorf("%s: %+v", name, got)
		}
	}
	far := ScheduleOf(&mesos.CheckInfo{DelaySeconds: new(math.Inf(1)), IntervalSeconds: new(math.NaN()), TimeoutSeconds: new(1e300)})
	if far != (Schedule{Delay: math.MaxInt64, Timeout: math.MaxInt64}) {
		t.Errorf("out-of-range values were not clamped: %+v", far)
	}
}

func TestIntervalIsCountedFromTheEndOfAProbe(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := Schedule{Delay: 5 * time.Second, Interval: 10 * time.Second}
		calls, reports := probed(t, p, nil, 30*time.Second, func(context.Context) (*mesos.CheckStatusInfo, error) {
			time.Sleep(2 * time.Second)
			return exited(1), nil
		})
		if want := []time.Duration{5 * time.Second, 17 * time.Second, 29 * time.Second}; !slices.Equal(calls, want) {
			t.Errorf("the check ran at %v, want %v", calls, want)
		}
		// The probe that was still running at the end is not reported.
		if want := []string{"7s 1 <nil>", "19s 1 <nil>"}; !slices.Equal(reports, want) {
			t.Errorf("reported %v, want %v", reports, want)
		}
	})
}

func TestTimeoutCancelsProbe(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := Schedule{Interval: time.Hour, Timeout: 3 * time.Second}
		_, reports := probed(t, p, nil, time.Minute, func(ctx context.Context) (*mesos.CheckStatusInfo, error) {
			<-ctx.Done()
			return nil, errors.New("something less clear")
		})
		if want := []string{"3s 0 timed out after 3s"}; !slices.Equal(reports, want) {
			t.Errorf("reported %v, want %v", reports, want)
		}
	})
}

func TestZeroIntervalAndTimeoutDoNotBusyLoop(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		calls, _ := probed(t, Schedule{}, nil, time.Second, func(context.Context) (*mesos.CheckStatusInfo, error) { return exited(0), nil })
		if len(calls) > 11 {
			t.Errorf("probed %d times in a second, want at most 11", len(calls))
		}
		calls, reports := probed(t, Schedule{}, nil, time.Hour, func(ctx context.Context) (*mesos.CheckStatusInfo, error) {
			<-ctx.Done()
			return nil, ctx.Err()
		})
		if len(calls) != 1 || len(reports) != 0 {
			t.Errorf("got probes %v and reports %v, want one probe and no reports", calls, reports)
		}
	})
}

func TestUnavailableIsNotReported(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := 0
		calls, reports := probed(t, Schedule{Interval: time.Second}, nil, 2500*time.Millisecond, func(context.Context) (*mesos.CheckStatusInfo, error) {
			if n++; n == 2 {
				return nil, fmt.Errorf("%w: busy", ErrUnavailable)
			}
			return exited(int32(n)), nil
		})
		if want := []string{"0s 1 <nil>", "2s 3 <nil>"}; len(calls) != 3 || !slices.Equal(reports, want) {
			t.Errorf("got probes at %v and reports %v, want 3 probes and reports %v", calls, reports, want)
		}
	})
}

func TestTimeoutExcludesWaitForTurn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		turns := make(chan struct{}, 1)
		turns <- struct{}{}
		time.AfterFunc(time.Minute, func() { <-turns })
		_, reports := probed(t, Schedule{Timeout: time.Second, Interval: time.Hour}, turnOf(turns), 2*time.Minute,
			func(context.Context) (*mesos.CheckStatusInfo, error) { return exited(0), nil })
		if want := []string{"1m0s 0 <nil>"}; !slices.Equal(reports, want) || len(turns) != 0 {
			t.Errorf("got reports %v, want %v; %d slots are still held, want 0", reports, want, len(turns))
		}
	})
}

func TestResumedProbesSpread(t *testing.T) {
	p := Schedule{Delay: 15 * time.Second, Interval: 10 * time.Second}
	for _, c := range []struct {
		ran  time.Duration
		part float64
		want time.Duration
	}{
		{0, 0.5, 15 * time.Second}, {12 * time.Second, 0.5, 5 * time.Second}, {time.Hour, 0.5, 5 * time.Second}, {time.Hour, 0, 0},
		{-time.Hour, 0, 15 * time.Second},
	} {
		if got := p.AfterRestart(c.ran, c.part).Delay; got != c.want {
			t.Errorf("Resumed(%v, %v).Delay = %v, want %v", c.ran, c.part, got, c.want)
		}
	}
}

func TestStartIntervalAppliesUntilTheFirstSuccess(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := &mesos.HealthCheck{
			DelaySeconds: proto.Float64(0), IntervalSeconds: proto.Float64(30), StartIntervalSeconds: proto.Float64(2),
			GracePeriodSeconds: proto.Float64(300),
		}
		began := time.Now()
		health := NewHealth(h, began, nil)
		calls, _ := probed(t, HealthSchedule(h, health), nil, time.Minute, func(context.Context) (*mesos.CheckStatusInfo, error) {
			status := exited(1)
			if time.Since(began) >= 4*time.Second {
				status = exited(0)
			}
			health.Observe(time.Now(), status, nil)
			return status, nil
		})
		if got := fmt.Sprint(calls); got != "[0s 2s 4s 34s]" {
			t.Errorf("probed at %s", got)
		}
	})
}

func TestGeneralCheckRunsFrequentlyDuringTheStart(t *testing.T) {
	for _, c := range []struct {
		name     string
		statuses []uint32
		codes    []uint32 // of the first probes; the last one is repeated, and 0 is a refused connection
		probes   int      // in ten minutes
	}{
		{"default statuses", nil, []uint32{0, 503, 204, 503}, 3 + 19},
		{"own statuses", []uint32{401}, []uint32{200, 200, 200, 401}, 4 + 19},
		{"no success", nil, []uint32{503}, 151 + 9},
	} {
		synctest.Test(t, func(t *testing.T) {
			info := &mesos.CheckInfo{
				Type: mesos.CheckInfo_HTTP.Enum(), Http: &mesos.CheckInfo_Http{Statuses: c.statuses},
				DelaySeconds: new(0.0), IntervalSeconds: new(30.0), StartIntervalSeconds: new(2.0),
			}
			check := NewCheck(info, time.Now(), nil)
			n := 0
			probe := func(context.Context) (*mesos.CheckStatusInfo, error) {
				code := c.codes[min(n, len(c.codes)-1)]
				n++
				status := &mesos.CheckStatusInfo{Type: info.Type, Http: &mesos.CheckStatusInfo_Http{StatusCode: &code}}
				var err error
				if code == 0 {
					err = errConnect
				}
				check.Observe(status, err)
				return status, err
			}
			if calls, _ := probed(t, GeneralSchedule(info, check), nil, 599*time.Second, probe); len(calls) != c.probes {
				t.Errorf("%s: probed at %v, want %d probes", c.name, calls, c.probes)
			}
		})
	}
}

func TestRepeatedlyUnavailableProbesAreFailures(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := 0
		_, reports := probed(t, Schedule{Interval: time.Second}, nil, 6500*time.Millisecond, func(context.Context) (*mesos.CheckStatusInfo, error) {
			if n++; n == 5 {
				return exited(0), nil
			}
			return nil, ErrUnavailable
		})
		want := []string{"2s 0 probe is not available", "3s 0 probe is not available", "4s 0 <nil>"}
		if !slices.Equal(reports, want) {
			t.Errorf("got reports %q, want %q", reports, want)
		}
	})
}
