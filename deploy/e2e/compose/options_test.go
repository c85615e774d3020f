package compose

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"muster/deploy/e2e"
)

func TestComposeAppliesCPUSetSeccompAndEmptyBinds_Long(t *testing.T) {
	if e2e.RerunIsolated(t) {
		return
	}
	e2e.StartComposeCluster(t)
	p := e2e.NewComposeProject(t)
	own, err := os.ReadFile("/proc/self/status")
	e2e.NoError(t, err)
	cpu := regexp.MustCompile(`Cpus_allowed_list:\s*(\d+)`).FindStringSubmatch(string(own))[1] // CPU 0 may be excluded
	e2e.NoError(t, os.Mkdir(filepath.Join(filepath.Dir(p.File), "none"), 0o755))
	p.Up(`web: {<<: *box, cpuset: "`+cpu+`", security_opt: ["seccomp:unconfined"], pull_policy: every_1s,
  volumes: ["./data:/d", "./none:/d/e:ro"]}`, "")
	const status = "grep -E '^(Seccomp|Cpus_allowed_list):' /proc/self/status"
	p.Expect("web", status, "Seccomp: 2 Cpus_allowed_list: "+cpu)
	p.Expect("web", "cd /d/e && ! (: >f) 2>/dev/null && : >/mark && echo *", "*")
	e2e.Await(t, "the next pull to be due", func() bool { return p.Run("up", "--dry-run") != "no changes\n" })
	p.Run("up")
	p.Expect("web", "echo /mar*", "/mark")

	messages, err := exec.Command(e2e.Binary, "compose", "-f", p.File, "up", "--dry-run").CombinedOutput()
	e2e.NoError(t, err)
	e2e.NoError(t, runSettingsCommand(string(messages)))
	e2e.Await(t, "the node to allow it", func() bool { return strings.Contains(p.Run("up", "--dry-run"), "muster.compose.unconfined") })
	p.Run("up")
	p.Expect("web", status, "Seccomp: 0 Cpus_allowed_list: "+cpu)
}
