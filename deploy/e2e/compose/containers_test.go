package compose

import (
	"archive/tar"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/google/go-containerregistry/pkg/name"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/tarball"

	"muster/deploy/e2e"
	"muster/isolate/isolatetest/registry"
)

// checkedImage returns BusyBox with the user 70, the variable V, and a HEALTHCHECK that fails if /tmp/ill exists. Its
// /raw/grep has the file capability NET_RAW.
func checkedImage(t *testing.T, version string) v1.Image {
	t.Helper()
	path, err := exec.LookPath("busybox")
	e2e.NoError(t, err)
	busybox, err := os.ReadFile(path)
	e2e.NoError(t, err)
	netRaw := map[string]string{"security.capability": "\x01\x00\x00\x02\x00\x20" + strings.Repeat("\x00", 14)}
	files := []registry.File{
		{Name: "bin/busybox", Body: string(busybox)}, {Name: "raw/grep", Body: string(busybox), Xattrs: netRaw},
	}
	for applet := range strings.FieldsSeq("sh cat hostname sleep stat") {
		files = append(files, registry.File{Name: "bin/" + applet, Link: "busybox", Type: tar.TypeSymlink})
	}
	return registry.Image(t, v1.Config{
		User: "70", Env: []string{"PATH=/bin", "V=" + version}, Cmd: []string{"sleep", "9999"},
		StopSignal:  "SIGKILL", // as PID 1, sleep ignores SIGTERM
		Healthcheck: &v1.HealthConfig{Test: []string{"CMD-SHELL", "[ ! -e /tmp/ill ]"}, Interval: time.Hour, Retries: 1},
	}, registry.Layer(t, files...))
}

func pushCheckedImage(t *testing.T, version string) {
	t.Helper()
	archive := filepath.Join(t.TempDir(), "checked.tar")
	e2e.NoError(t, tarball.WriteToFile(archive, name.MustParseReference("checked"), checkedImage(t, version)))
	e2e.CLI(t, "image", "push", archive)
}

func TestComposeContainersBehaveAsInDocker_Long(t *testing.T) {
	if e2e.RerunIsolated(t) {
		return
	}
	e2e.StartComposeCluster(t)
	pushCheckedImage(t, "1")
	p := e2e.NewComposeProject(t)
	e2e.NoError(t, os.WriteFile(filepath.Join(filepath.Dir(p.File), "key.pem"), []byte(`A="$b"`), 0o600))
	p.Up(`web: {image: checked, healthcheck: {interval: 1s}, volumes: ["./key.pem:/key:ro"],
  env_file: [{path: key.pem, format: raw}]},
  strict: {image: checked, command: [cat], stdin_open: true, pids_limit: 20, tmpfs: ["/t:noexec"],
  init: true, security_opt: [no-new-privileges], depends_on: {web: {condition: service_healthy}}},
  job: {image: checked, command: [sh, -c, "echo version $$V"], deploy: {mode: replicated-job}},
  twice: {image: box, scale: 2, command: [cat, /etc/hostname]}`, "")
	const capabilities = "/raw/grep CapEff /proc/self/status"
	p.Expect("web", "hostname; stat -c %a /key; echo $A; cat /key", `shop-web-1 600 "$b" A="$b"`)
	p.Expect("web", "cat /proc/1/comm; [ $(ulimit -n) -ge 1048576 -o $(ulimit -n) = $(ulimit -Hn) ]", "sleep")
	p.Expect("strict", "cat /proc/1/comm", "muster-init")
	p.Expect("web", capabilities, "CapEff: 0000000000002000")
	p.Expect("strict", capabilities, "CapEff: 0000000000000000")
	p.Expect("strict", "/raw/grep -c ' /t .*noexec' /proc/mounts", "1")
	e2e.Await(t, "the host name of the second replica", func() bool {
		return strings.Contains(p.Run("logs", "twice"), "shop-twice-2")
	})
	if plan := p.Run("up", "--dry-run", "strict", "job"); plan != "no changes\n" {
		t.Errorf("got the plan:\n%s", plan)
	}

	p.Expect("web", ">/tmp/ill", "")
	e2e.Await(t, "ps to report the failed check", func() bool { return strings.Contains(p.Run("ps"), "unhealthy") })
	p.Expect("web", "echo /tmp/*", "/tmp/ill")

	pushCheckedImage(t, "2")
	p.Run("up", "web", "job")
	p.Expect("web", "hostname; echo $V", "shop-web-1 2")
	if got := p.Run("logs", "job") + p.Run("up", "--dry-run", "web", "job"); !strings.HasSuffix(got, "version 2\nno changes\n") {
		t.Errorf("want one run of the job with the new image, got:\n%s", got)
	}
}
