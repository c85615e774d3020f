package tasks

import (
	"strings"
	"testing"

	"muster/cmd/muster/output"
	"muster/offers/mesos"
	"muster/offers/mesos/master"
)

func TestDisconnectedFrameworkShowsFailoverHint(t *testing.T) {
	for connected, want := range map[bool]bool{true: false, false: true} {
		out := &strings.Builder{}
		printFramework(&output.Printer{W: out}, &master.Response_GetFrameworks_Framework{
			FrameworkInfo: &mesos.FrameworkInfo{Id: &mesos.FrameworkID{Value: new("ab-0000")}}, Connected: &connected,
		}, nil)
		if got := strings.Contains(out.String(), "muster framework rm ab-0000"); got != want {
			t.Errorf("connected %v:\n%s", connected, out)
		}
	}
}
