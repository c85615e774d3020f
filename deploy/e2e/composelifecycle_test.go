package e2e

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"muster/isolate/isolatetest"
)

// In lifecycleFile, the workers of app and job need some time after the stop signal, and then need db.
const lifecycleFile = `
name: life
services:
  db: {image: box, command: [httpd, -f, -h, /data], volumes: ["own:/mnt", "log:/log"]}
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
	isolatetest.NeedRoot(t)
	ownNetwork(t)
	dev := begin(t, "dev", "--nodes", "1", "--dir", t.TempDir())
	await(t, "the cluster to be ready", func() bool { return strings.Contains(dev.out.String(), "Ctrl-C") })
	defer func() {
		noError(t, dev.cmd.Process.Signal(os.Interrupt))
		dev.exit()
	}()
	output(t, "image", "push", composeImage(t))
	file := filepath.Join(t.TempDir(), "compose.yaml")
	noError(t, os.WriteFile(file, []byte(lifecycleFile), 0o644))
	compose := func(args ...string) string {
		t.Helper()
		return string(output(t, append([]string{"compose", "-f", file}, args...)...))
	}

	compose("up", "-d", "seed", "job")
	if up := begin(t, "compose", "-f", file, "up", "broken"); up.exit() != 1 {
		t.Errorf("up did not report the failure:\n%s", up.err.String())
	}
	compose("up", "app")
	for _, status := range []string{compose("ps"), string(output(t, "service", "list"))} {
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
