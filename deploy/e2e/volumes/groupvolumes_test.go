package volumes

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"muster/deploy/e2e"
)

// loggingWriter logs its start, and its end a second after it was told to stop.
const loggingWriter = `
id: /shop/db
cmd: |
  trap 'sleep 1; echo stop $V >> data/log; exit' TERM
  echo start $V >> data/log
  while :; do sleep 0.1; done
env: {V: "%d"}
cpus: 0.1
mem: 32
container: {volumes: [{containerPath: data, mode: RW, groupVolume: data}]}
`

const loggingJob = `
id: shop.report
run:
  cmd: echo job >> data/log
  cpus: 0.1
  mem: 32
  volumes: [{containerPath: data, mode: RW, groupVolume: data}]
`

func TestGroupVolumeHasOneCopyAndOneWriter_Long(t *testing.T) {
	if e2e.RerunIsolated(t) {
		return
	}
	all := e2e.StartMachines(t, nil, "koeln", "bonn")
	admin := e2e.AwaitLeader(t, all)
	file := func(text string) string {
		name := filepath.Join(t.TempDir(), "definition.yaml")
		e2e.NoError(t, os.WriteFile(name, []byte(text), 0o644))
		return name
	}
	directory := func(m *e2e.Machine) string { return filepath.Join(m.Node.Dir, "group-volumes", "_shop", "data") }
	home, other := all[1], all[0]
	expectLog := func(want string) {
		t.Helper()
		var got []byte
		e2e.Await(t, "the log "+want, func() bool {
			if _, err := os.Stat(directory(other)); !os.IsNotExist(err) {
				t.Fatalf("%s has a second copy: %v", other.Name, err)
			}
			got, _ = os.ReadFile(filepath.Join(directory(home), "log")) // missing until the first write
			return strings.Count(string(got), "\n") > strings.Count(want, ",")
		})
		if lines := strings.ReplaceAll(strings.TrimSpace(string(got)), "\n", ","); lines != want {
			t.Fatalf("got the log %q, want %q", lines, want)
		}
	}

	// A job creates the volume, which outlives it.
	admin.CLI("node", "drain", other.Name, "--wait")
	admin.CLI("job", "run", file(loggingJob))
	admin.CLI("job", "start", "shop.report", "--wait")
	admin.CLI("job", "rm", "shop.report")
	admin.CLI("node", "reactivate", other.Name)
	admin.CLI("service", "run", file(fmt.Sprintf(loggingWriter, 1)))
	expectLog("job,start 1")

	admin.CLI("service", "run", "--wait=false", file(fmt.Sprintf(loggingWriter, 2)))
	expectLog("job,start 1,stop 1,start 2")

	admin.CLI("node", "drain", home.Name, "--wait")
	e2e.Await(t, "the service to wait for its volume", func() bool {
		shown := string(admin.CLI("service", "show", "/shop/db"))
		return strings.Contains(shown, "the volume /shop/data is on") && strings.Contains(shown, "which is drained")
	})
	expectLog("job,start 1,stop 1,start 2,stop 2")
	admin.CLI("node", "reactivate", home.Name)
	expectLog("job,start 1,stop 1,start 2,stop 2,start 2")
}
