package compose

import (
	"encoding/json"
	"fmt"
	"testing"

	"muster/isolate"
	"muster/node/agent/spec"
)

func TestContainersReportExitCodes(t *testing.T) {
	exits := map[isolate.Exit]int{{Lost: true}: 1, {Code: 3}: 3, {Code: 255}: 255}
	for signal := 1; signal <= 64; signal++ {
		exits[isolate.Exit{Signal: signal}] = 128 + signal
	}
	responses := map[string]int{`"exitCode":139,"message":"crashed"`: 139}
	for exit, code := range exits {
		for _, suffix := range []string{"", "; peak usage was 9 MB", " (failed items: 1)"} {
			responses[fmt.Sprintf(`"message":%q`, spec.DescribeExit(exit)+suffix)] = code
		}
	}
	for fields, want := range responses {
		var j job
		text := `{"id":"j","history":{"failedFinishedRuns":[{"tasks":["x"],` + fields + `}]}}`
		if err := json.Unmarshal([]byte(text), &j); err != nil {
			t.Fatal(err)
		}
		a := decodeApp(t, `{"instances":1,"tasks":[],"exited":[{"failed":true,`+fields+`}]}`)
		if ofService, ofJob := serviceContainers(a)[0].ExitCode, j.containers()[0].ExitCode; ofService != want || ofJob != want {
			t.Errorf("%s: got %d for a service and %d for a job, want %d", fields, ofService, ofJob, want)
		}
	}
}
