package compose

import (
	"archive/tar"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"muster/deploy/e2e"
)

// strictServer starts late, accepts only its public name, and redirects that to HTTPS.
const strictServer = `
id: /strict
cpus: 0.1
mem: 32
networks: [{mode: container, name: muster}]
container: {docker: {image: box}, portMappings: [{name: http, containerPort: 8080}]}
expose: [{host: shop.example.org}]
cmd: sleep 1; exec busybox nc -ll -p 8080 -e sh -c "$RESPOND"
env:
  RESPOND: |
    status='400 Bad Request'
    while read -r name value && [ -n "$value" ]; do
      case $value in shop.example.org*) status='301 Moved';; esac
    done
    printf 'HTTP/1.1 %s\r\nLocation: https://127.0.0.1/\r\nContent-Length: 0\r\n\r\n' "$status"
healthChecks: [{protocol: HTTP}]
readinessChecks: [{portName: http, intervalSeconds: 3600, httpStatusCodesForReady: [301]}]
`

// slowWorker needs more than three seconds to stop, and has a child that must not get the signal.
const slowWorker = `
id: /shop/worker
cpus: 0.1
mem: 32
container: {docker: {image: box}, volumes: [{containerPath: /data, groupVolume: data, mode: RW}]}
args:
  - sh
  - -c
  - sleep 999 & trap "sleep 4; grep State /proc/$!/status; exit" TERM; echo ready; wait
`

const signedJob = `
id: signed
run:
  cmd: ls -d app; echo second >/dev/stdout
  cpus: 0.1
  mem: 32
  artifacts: [{uri: "%s/app.tar?scope=eu/s3&signature=abc"}]
`

func TestServicesAndJobsBehaveAsInDocker_Long(t *testing.T) {
	if e2e.RerunIsolated(t) {
		return
	}
	d := e2e.StartComposeCluster(t)

	d.RunService(strictServer)

	d.RunService(slowWorker)
	d.AwaitText("ready", "service", "logs", "shop/worker")
	d.CLI("service", "scale", "shop/worker", "0")
	d.AwaitText("sleeping", "service", "logs", "shop/worker")

	files := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		archive := tar.NewWriter(w)
		defer archive.Close()
		if err := archive.WriteHeader(&tar.Header{Name: "app/", Typeflag: tar.TypeDir, Mode: 0o755}); err != nil {
			t.Error(err)
		}
	}))
	defer files.Close()
	job := filepath.Join(t.TempDir(), "job.yaml")
	e2e.NoError(t, os.WriteFile(job, fmt.Appendf(nil, signedJob, files.URL), 0o644))
	d.CLI("job", "run", job)
	d.CLI("job", "start", "signed")
	d.AwaitText("app\nsecond\n", "job", "logs", "signed")
}

func TestDottedHostnameLeavesTheResolverAlone_Long(t *testing.T) {
	if e2e.RerunIsolated(t) {
		return
	}
	e2e.StartComposeCluster(t)
	p := e2e.NewComposeProject(t)
	p.Up(`git: {<<: *box, hostname: git.home.example}, client: {<<: *box}`, "")
	if resolver := p.Run("exec", "client", "cat", "/etc/resolv.conf"); strings.Contains(resolver, "ndots") {
		t.Errorf("got %q", resolver)
	}
	p.Expect("client", `a=$(lookup git) && b=$(lookup git.home.example) && [ "$a" = "$b" ] && [ "$a" != - ] && echo same`, "same")
}

func TestTimedOutHealthChecksLeaveNoZombies_Long(t *testing.T) {
	if e2e.RerunIsolated(t) {
		return
	}
	e2e.StartComposeCluster(t)
	p := e2e.NewComposeProject(t)
	p.Up(`web: {<<: *box, command: [sleep, "999"], stop_grace_period: 0s, healthcheck: {interval: 1s, timeout: 1s,
  test: "[ ! -e /slow ] || { echo run >>/slow; sleep 50 | cat; }"}}`, "")
	p.Run("exec", "web", "busybox", "touch", "/slow")
	e2e.Await(t, "three checks", func() bool { return strings.Count(p.Run("exec", "web", "cat", "/slow"), "run") >= 3 })
	p.Expect("web", "cat /proc/1/task/1/children; echo end", "end")
}
