package services

import "muster/offers/mesos"

// CheckResult is what an instance's check saw last.
type CheckResult struct {
	Kind  string `json:"kind"` // http, tcp or command
	Value int    `json:"value"`
}

func resultOf(c *mesos.CheckStatusInfo) CheckResult {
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
