package services

import (
	"testing"

	"muster/node/frameworks/definition"
	"muster/node/frameworks/instance"
	"muster/offers/mesos"
)

func TestCheckResultIsNotTheReadinessResult(t *testing.T) {
	a := &definition.App{ReadinessChecks: make([]definition.ReadinessCheck, 1)}
	status := &mesos.TaskStatus{
		CheckStatus: &mesos.CheckStatusInfo{Http: &mesos.CheckStatusInfo_Http{StatusCode: new(uint32(200))}},
	}
	if got := instance.CheckResultOf(a, status); got != (CheckResult{}) {
		t.Errorf("got result %v before the check has run, want none", got)
	}
	status.SetSecondCheck(&mesos.CheckStatusInfo{Command: &mesos.CheckStatusInfo_Command{ExitCode: new(int32(3))}})
	if got := instance.CheckResultOf(a, status); got != (CheckResult{Kind: "command", Value: 3}) {
		t.Errorf("got %v", got)
	}
}
