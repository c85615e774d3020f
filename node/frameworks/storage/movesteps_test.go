package storage

import (
	"testing"

	"muster/node/frameworks/definition"
	"muster/node/frameworks/instance"
)

func TestReportOfAnEarlierAttemptIsIgnored(t *testing.T) {
	m := &Move{Phase: Finalizing, Attempt: 2}
	for attempt, want := range map[int]bool{1: false, 2: true} {
		if got := m.Expects(MoveReport{Attempt: attempt, Outcome: Finalized}); got != want {
			t.Errorf("attempt %d: got %v, want %v", attempt, got, want)
		}
	}
}

func TestMoveCopiesAgainIfTheTaskReturns(t *testing.T) {
	for dormant, want := range map[bool]moveStep{true: {action: stepWait}, false: retry(Copying)} {
		live := copyOfInstance(&instance.Instance{Dormant: dormant})
		m := &Move{Kind: Relocation, Phase: Finalizing, Source: live.ID()}
		if got := m.Next(&definition.App{}, live, false); got != want {
			t.Errorf("dormant: %v: got %+v, want %+v", dormant, got, want)
		}
	}
}
