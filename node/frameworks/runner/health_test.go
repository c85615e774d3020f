package runner

import (
	"context"
	"errors"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"muster/node/feature/featuretest"
	"muster/node/frameworks/runner/driver"
	"muster/offers/mesos"
	"muster/offers/mesos/scheduler"
	"muster/offers/registry"
)

// busy is a fake Core that is never idle and reports one quarantined definition.
type busy struct {
	counter
	lost int
}

func (c *busy) Idle() bool                 { return false }
func (c *busy) FrameworkRemoved(time.Time) { c.lost++ }
func (c *busy) Framework() *mesos.FrameworkInfo {
	return driver.New("busy", "busy", [32]byte{}).Framework()
}
func (c *busy) Problems() []driver.Problem {
	return []driver.Problem{{ID: "/bad", Reason: "invalid role"}}
}

// rejecter is a Session whose subscription is rejected.
type rejecter struct {
	Session
	message string
}

func (rejecter) Close(error) {}

func (r rejecter) Next(context.Context) ([]*scheduler.Event, error) {
	return []*scheduler.Event{{Type: scheduler.Event_ERROR.Enum(), Error: &scheduler.Event_Error{Message: &r.message}}}, nil
}

// leadRejected starts a Runner as the leader, rejects all its subscriptions, and calls test.
func leadRejected(t *testing.T, message string, test func(*testing.T, *Runner[*busy, string])) {
	synctest.Test(t, func(t *testing.T) {
		subscribe := func(context.Context, *mesos.FrameworkInfo) (Session, error) { return rejecter{message: message}, nil }
		r := New(Config[*busy, string]{
			Store: "busy", Subscribe: subscribe,
			New: func(map[string][]byte) (*busy, error) { return &busy{}, nil },
		})
		ctx, stop := context.WithCancel(t.Context())
		var running sync.WaitGroup
		term := featuretest.Leading(t, featuretest.NewLog()).Current()
		running.Go(func() { r.Run(ctx, term) })
		synctest.Wait()
		test(t, r)
		stop()
		running.Wait()
		if h := r.Health(); h.Failing || len(h.Quarantined) > 0 {
			t.Errorf("Health() = %+v after losing leadership, want no failure and nothing quarantined", h)
		}
	})
}

func TestOnlyARemovedFrameworkLosesItsTasks(t *testing.T) {
	for message, want := range map[string]int{
		registry.ErrFrameworkRemoved.Error():                        1,
		"Roles { removed } are not present in the master's --roles": 0,
	} {
		leadRejected(t, message, func(t *testing.T, r *Runner[*busy, string]) {
			if err := r.Do(t.Context(), func(c *busy, _ time.Time) error {
				if c.lost != want {
					t.Errorf("%q: Lost was called %d times, want %d", message, c.lost, want)
				}
				return nil
			}); err != nil {
				t.Error(err)
			}
		})
	}
}

func TestHealthReportsRejectionsQuarantineAndPanics(t *testing.T) {
	leadRejected(t, "not allowed", func(t *testing.T, r *Runner[*busy, string]) {
		if h := r.Health(); !h.Failing || !strings.Contains(h.SubscribeError, "not allowed") || len(h.Quarantined) != 1 {
			t.Errorf("Health() = %+v after a rejected subscription, want its error and one quarantined entry", h)
		}
		if err := r.Do(t.Context(), func(*busy, time.Time) error { panic("boom") }); !errors.Is(err, errCrashed) {
			t.Errorf("Do with a panic returned %v, want errCrashed", err)
		}
		synctest.Wait()
		if h := r.Health(); h.Crashes != 1 || !strings.Contains(h.LastCrash, "boom") {
			t.Errorf("Health() = %+v after a panic, want one crash with the panic's message", h)
		}
	})
}
