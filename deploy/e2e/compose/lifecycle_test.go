package compose

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"muster/deploy/e2e"
)

// In lifecycleFile, the workers of app and job need some time after the stop signal, and then need db.
const lifecycleFile = `
name: life
services:
  db: {image: box, init: true, command: [httpd, -f, -h, /data], volumes: ["own:/mnt", "log:/log"]}
  app: &app
    image: box
    depends_on: [db]
    volumes: ["log:/log"]
    command:
      - sh
      - -c
      - |
        trap : TERM
        sh -c 'until [ -e /tmp/stop ]; do sleep 0.1; done; sleep $${DELAY-1}
          wget -qO- http://db/seed >>/log/flushed' &
        wait; echo >/tmp/stop; wait
  job: {<<: *app, environment: [DELAY=3], deploy: {mode: replicated-job}}
  seed: {image: box, command: [sh, -c, 'echo -n x >>/log/runs; cat /log/*'], expose: [80], volumes: ["log:/log"]}
  broken: {image: box, command: [sh, -c, exit 3]}
volumes: {own: {}, log: {}}
`

func TestComposeRestartsAndStopsContainersAsDockerDoes_Long(t *testing.T) {
	if e2e.RerunIsolated(t) {
		return
	}
	e2e.StartComposeCluster(t)
	file := filepath.Join(t.TempDir(), "compose.yaml")
	e2e.NoError(t, os.WriteFile(file, []byte(lifecycleFile), 0o644))
	compose := func(args ...string) string {
		t.Helper()
		return string(e2e.CLI(t, append([]string{"compose", "-f", file}, args...)...))
	}

	compose("up", "-d", "seed", "job")
	if up := e2e.StartCLI(t, "compose", "-f", file, "up", "broken"); up.Wait() != 1 {
		t.Errorf("up did not report the failure:\n%s", up.Stderr.String())
	}
	compose("up", "app")
	for _, status := range []string{compose("ps"), string(e2e.CLI(t, "service", "list"))} {
		if !strings.Contains(status, "1 exited with status 0") || !strings.Contains(status, "1 exited; failed on") {
			t.Errorf("want seed and broken to have exited:\n%s", status)
		}
	}
	compose("up", "seed")
	compose("down")
	compose("up", "seed")
	if logs := compose("logs", "seed"); logs != "seed | seed,seed,xxx\n" {
		t.Errorf("want the workers' last writes, and one run of seed for each up, got:\n%s", logs)
	}
}
