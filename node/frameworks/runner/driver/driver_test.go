package driver

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"muster/offers/mesos"
	"muster/offers/mesos/scheduler"
)

var start = time.Date(2026, 1, 1, 12, 0, 0, 0, time.UTC)

func subscribed() *Driver {
	d := New("test", "test", [32]byte{})
	d.Handle(start, &scheduler.Event{Type: scheduler.Event_SUBSCRIBED.Enum()})
	d.Tick(start, nil)
	d.TakeOutput()
	return d
}

// tick returns the types of the calls that a Tick makes.
func tick(d *Driver, after time.Duration, roles ...string) string {
	d.Tick(start.Add(after), roles)
	_, calls := d.TakeOutput()
	var types []string
	for _, c := range calls {
		types = append(types, c.GetType().String())
		for _, id := range c.GetRevive().GetAgentIds() {
			types = append(types, "+"+id.GetValue())
		}
		for _, id := range c.GetRevive().GetDroppedAgentIds() {
			types = append(types, "-"+id.GetValue())
		}
	}
	return strings.Join(types, " ")
}

func offer(d *Driver, role string) {
	d.Handle(start, &scheduler.Event{Type: scheduler.Event_OFFERS.Enum(), Offers: &scheduler.Event_Offers{
		Offers: []*mesos.Offer{{AllocationInfo: &mesos.Resource_AllocationInfo{Role: &role}}},
	}})
}

func expect(t *testing.T, when, got, want string) {
	t.Helper()
	if got != want {
		t.Errorf("%s: got %q, want %q", when, got, want)
	}
}

func TestRequestsForOffersAreRepeatedUntilOneArrives(t *testing.T) {
	d := subscribed()
	expect(t, "a new role", tick(d, 0, "web"), "UPDATE_FRAMEWORK")
	expect(t, "nothing has changed", tick(d, time.Second, "web"), "")
	expect(t, "no offer arrived", tick(d, RetryInterval, "web"), "UPDATE_FRAMEWORK REVIVE")
	offer(d, "web")
	expect(t, "an offer arrived", tick(d, 2*RetryInterval, "web"), "")
	expect(t, "no longer wanted", tick(d, 2*RetryInterval), "SUPPRESS")
	expect(t, "wanted again", tick(d, 2*RetryInterval, "web"), "REVIVE")
	d.Handle(start, &scheduler.Event{Type: scheduler.Event_SUBSCRIBED.Enum()})
	expect(t, "a new subscription has only the default role", tick(d, 2*RetryInterval, "web"), "UPDATE_FRAMEWORK")
}

func TestTooManyRolesTakeTurns(t *testing.T) {
	d, served := subscribed(), map[string]bool{}
	var roles []string
	for n := range 3 * maxRoles {
		roles = append(roles, fmt.Sprint("role", n))
	}
	for turn := range 3 {
		d.Tick(start.Add(time.Duration(turn)*RetryInterval), roles)
		_, calls := d.TakeOutput()
		for _, c := range calls {
			update := c.GetUpdateFramework()
			if n := len(update.GetFrameworkInfo().GetRoles()); n > maxRoles+1 {
				t.Errorf("the framework has too many roles: %d", n)
			}
			for _, role := range update.GetFrameworkInfo().GetRoles() {
				served[role] = served[role] || !slices.Contains(update.GetSuppressedRoles(), role)
			}
		}
	}
	if at := slices.IndexFunc(roles, func(role string) bool { return !served[role] }); at >= 0 {
		t.Errorf("role %s never received offers", roles[at])
	}
}

func TestTaskIsPolledUntilItsFirstUpdate(t *testing.T) {
	d := subscribed()
	d.Track("task", "agent")
	expect(t, "after the launch", tick(d, 0), "")
	expect(t, "no update arrived", tick(d, pollInterval), "RECONCILE")
	expect(t, "the clock was set back", tick(d, -time.Hour), "RECONCILE RECONCILE")
	d.Handle(start, &scheduler.Event{Type: scheduler.Event_UPDATE.Enum(), Update: &scheduler.Event_Update{
		Status: &mesos.TaskStatus{TaskId: &mesos.TaskID{Value: new("task")}},
	}})
	expect(t, "an update arrived", tick(d, pollInterval-time.Hour), "")
}

func TestMaintenanceWindowIncludesLeadTime(t *testing.T) {
	w := MaintenanceWindow(&mesos.Unavailability{
		Start:    &mesos.TimeInfo{Nanoseconds: new(start.UnixNano())},
		Duration: &mesos.DurationInfo{Nanoseconds: new(int64(time.Hour))},
	})
	for offset, want := range map[time.Duration]bool{
		-maintenanceLead - time.Second: false, -maintenanceLead: true, 0: true, time.Hour: false,
	} {
		if w.Contains(start.Add(offset)) != want {
			t.Errorf("Contains(start + %v) = %t, want %t", offset, !want, want)
		}
	}
	if MaintenanceWindow(nil).Contains(start) {
		t.Error("Contains() = true for an agent without a maintenance window, want false")
	}
}

func TestAgentFailureReconcilesOnlyItsTrackedTasks(t *testing.T) {
	d := subscribed()
	for _, task := range []string{"stays", "moves", "ends"} {
		d.Track(task, "failing")
	}
	d.Track("moves", "other")
	d.Untrack("ends")
	clear(d.tasks.unconfirmed)
	d.Handle(start, &scheduler.Event{Type: scheduler.Event_FAILURE.Enum(), Failure: &scheduler.Event_Failure{
		AgentId: &mesos.AgentID{Value: new("failing")},
	}})
	expect(t, "unconfirmed tasks", fmt.Sprint(d.tasks.unconfirmed), "map[stays:true]")
}
