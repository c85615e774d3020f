package services

import (
	"muster/node/frameworks/app"
	"muster/offers/mesos"
)

// CheckResult is the latest result of an instance's check.
type CheckResult struct {
	Kind  string `json:"kind"` // http, tcp or command
	Value int    `json:"value"`
}

// checkResultOf returns the result of the definition's check from a task status. a may be nil.
func checkResultOf(a *app.App, status *mesos.TaskStatus) CheckResult {
	c := status.GetCheckStatus()
	if a != nil && len(a.ReadinessChecks) > 0 { // the task's first check is the readiness check
		c = status.SecondCheck()
	}
	switch {
	case c.GetHttp().GetStatusCode() != 0:
		return CheckResult{"http", int(c.GetHttp().GetStatusCode())}
	case c.GetCommand() != nil && c.Command.ExitCode != nil:
		return CheckResult{"command", int(c.GetCommand().GetExitCode())}
	case c.GetTcp() != nil && c.Tcp.Succeeded != nil:
		r := CheckResult{Kind: "tcp"}
		if c.Tcp.GetSucceeded() {
			r.Value = 1
		}
		return r
	}
	return CheckResult{}
}
