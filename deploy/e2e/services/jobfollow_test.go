package services

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"muster/deploy/e2e"
)

func TestJobStartFollowPrintsBothStreamsAndFailsWithTheRun(t *testing.T) {
	t.Parallel()
	root := e2e.Caller{Node: e2e.StartCluster(t, 1).AwaitLeader()}
	file := filepath.Join(t.TempDir(), "job.yaml")
	e2e.NoError(t, os.WriteFile(file, []byte(`
id: report
run:
  cmd: echo result; echo warning $STATUS >&2; exit $STATUS
  cpus: 0.1
  mem: 32
  parameters: {STATUS: {default: "0"}}
`), 0o644))
	root.Must("job", "run", file)
	if out := root.Must("job", "start", "report", "--follow"); out != "result" {
		t.Errorf("standard output is %q, want only that of the task", out)
	}
	_, err := root.Try("job", "start", "report", "--follow", "STATUS=3")
	if err == nil || !strings.Contains(err.Error(), "warning 3") || !strings.Contains(err.Error(), "1 failed") {
		t.Errorf("got %v, want a failure with the task's standard error", err)
	}
}
