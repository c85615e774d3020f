package compose

import (
	"fmt"
	"testing"

	"muster/isolate"
	"muster/node/agent/spec"
	"muster/node/frameworks/definition"
	"muster/node/frameworks/jobs"
)

func TestContainersReportExitCodes(t *testing.T) {
	exits := map[isolate.Exit]int{{Lost: true}: 1, {Code: 3}: 3, {Code: 255}: 255}
	for signal := 1; signal <= 64; signal++ {
		exits[isolate.Exit{Signal: signal}] = 128 + signal
	}
	for exit, want := range exits {
		for _, suffix := range []string{"", "; peak usage was 9 MB", " (failed items: 1)"} {
			message := spec.DescribeExit(exit) + suffix
			code := definition.ExitCode(message) // as the API reports it
			j := &job{Job: &jobs.Job{}}
			j.History.FailedFinishedRuns = []finishedRun{{Tasks: []string{"x"}, ExitCode: code}}
			a := decodeApp(t, fmt.Sprintf(`{"instances":1,"tasks":[],"exited":[{"failed":true,"exitCode":%d}]}`, code))
			ofService, ofJob := serviceContainers(a)[0].ExitCode, j.containers()[0].ExitCode
			if ofService != want || ofJob != want {
				t.Errorf("%s: got %d for a service and %d for a job, want %d", message, ofService, ofJob, want)
			}
		}
	}
}
