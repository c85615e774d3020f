package e2e

import (
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"

	"muster/isolate/isolatetest"
)

func TestComposeAppliesCPUSetSeccompAndEmptyBinds_Long(t *testing.T) {
	t.Parallel()
	if isolatetest.RerunInNetworkNamespace(t) {
		return
	}
	startComposeCluster(t)
	p := newComposeProject(t)
	own, err := os.ReadFile("/proc/self/status")
	noError(t, err)
	cpu := regexp.MustCompile(`Cpus_allowed_list:\s*(\d+)`).FindStringSubmatch(string(own))[1] // CPU 0 may be excluded
	p.up(`web: {<<: *box, cpuset: "`+cpu+`", security_opt: ["seccomp:unconfined"], pull_policy: every_1s,
  volumes: ["./data:/d", "./none:/d/e:ro"]}`, "")
	const status = "grep -E '^(Seccomp|Cpus_allowed_list):' /proc/self/status"
	p.expect("web", status, "Seccomp: 2 Cpus_allowed_list: "+cpu)
	p.expect("web", "cd /d/e && ! (: >f) 2>/dev/null && : >/mark && echo *", "*")
	await(t, "the next pull to be due", func() bool { return p.run("plan") != "no changes\n" })
	p.run("up")
	p.expect("web", "echo /mar*", "/mark")

	messages, err := exec.Command(binary, "compose", "-f", p.file, "plan").CombinedOutput()
	noError(t, err)
	noError(t, runSettingsCommand(string(messages)))
	await(t, "the node to allow it", func() bool { return strings.Contains(p.run("plan"), "muster.compose.unconfined") })
	p.run("up")
	p.expect("web", status, "Seccomp: 0 Cpus_allowed_list: "+cpu)
}
