package driver

import (
	"testing"

	"muster/offers/mesos/scheduler"
)

func TestOnlyChangesOfWantedAgentsAreSent(t *testing.T) {
	d := subscribed()
	d.WantAgent("*", "a", true)
	d.WantAgent("*", "b", true)
	expect(t, "the first agents", tick(d, 0), "SUPPRESS REVIVE +a +b")
	d.WantAgent("*", "a", true)
	expect(t, "nothing has changed", tick(d, 0), "")
	d.WantAgent("*", "a", false)
	d.WantAgent("*", "c", true)
	expect(t, "two changes", tick(d, 0), "REVIVE +c -a")
	expect(t, "all agents are wanted", tick(d, 0, "*"), "REVIVE")
	d.ReviveAgent("*", "b")
	expect(t, "new demand on one agent", tick(d, 0, "*"), "REVIVE +b")
	expect(t, "limited again", tick(d, 0), "SUPPRESS REVIVE +b +c")
	d.WantAgent("*", "b", false)
	d.WantAgent("*", "c", false)
	expect(t, "no agent is wanted", tick(d, 0), "SUPPRESS")
}

func TestWantedAgentsSurviveLostCallsAndResubscription(t *testing.T) {
	d := subscribed()
	d.WantAgent("web", "a", true)
	expect(t, "a new role", tick(d, 0), "UPDATE_FRAMEWORK SUPPRESS REVIVE +a")
	d.Handle(start, &scheduler.Event{Type: scheduler.Event_SUBSCRIBED.Enum()})
	expect(t, "a new subscription", tick(d, 0), "UPDATE_FRAMEWORK SUPPRESS REVIVE +a")
	offer(d, "web")
	expect(t, "a change may have been lost", tick(d, RetryInterval), "SUPPRESS REVIVE +a")
	expect(t, "all agents are wanted", tick(d, RetryInterval, "web"), "REVIVE")
	offer(d, "web")
	expect(t, "the role may still be limited", tick(d, 2*RetryInterval, "web"), "REVIVE")
}
