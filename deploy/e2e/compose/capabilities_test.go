package compose

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"muster/deploy/e2e"
)

func TestNonRootUserHasOnlyNamedCapabilities(t *testing.T) {
	if e2e.RerunIsolated(t) {
		return
	}
	e2e.StartComposeCluster(t)
	p := e2e.NewComposeProject(t)
	p.Up(`dropped: {<<: *box, user: "1000:1000", cap_drop: [NET_RAW]},
		added: {<<: *box, user: "1000:1000", cap_add: [NET_BIND_SERVICE], security_opt: [no-new-privileges]},
		root: {<<: *box, cap_drop: [NET_RAW]}`, "")
	for service, want := range map[string]string{
		"dropped": "CapEff: 0000000000000000 CapBnd: 00000000a00405fb",
		"added":   "CapEff: 0000000000000000 CapBnd: 00000000a00425fb",
		"root":    "CapEff: 00000000a00405fb CapBnd: 00000000a00405fb",
	} {
		for _, process := range []string{"1", "self"} { // the service's command, and an exec session
			p.Expect(service, "grep -E 'Cap(Eff|Bnd)' /proc/"+process+"/status", want)
		}
	}
	groups := p.Run("exec", "--user", "5:6", "root", "grep", "Groups", "/proc/self/status")
	if !strings.Contains(groups, "\t6 ") {
		t.Errorf("an exec session lacks its primary group: %q", groups)
	}

	const docker = `{image: box, parameters: [{key: user, value: "1000"}, {key: cap-drop, value: NET_RAW}]}`
	file := filepath.Join(t.TempDir(), "definition.yaml")
	job := `{id: check, run: {cpus: 0.1, mem: 32, cmd: "grep 'CapEff:.0*$' /proc/self/status", docker: ` + docker + `}}`
	e2e.NoError(t, os.WriteFile(file, []byte(job), 0o600))
	e2e.CLI(t, "job", "run", file)
	e2e.CLI(t, "job", "start", "--wait", "check") // fails unless grep finds the empty set

	service := `{id: check, cpus: 0.1, mem: 32, cmd: sleep 999, container: {docker: ` + docker + `}}`
	e2e.NoError(t, os.WriteFile(file, []byte(service), 0o600))
	e2e.CLI(t, "service", "run", file)
	status := string(e2e.CLI(t, "task", "exec", "/check", "--", "cat", "/proc/self/status"))
	if !strings.Contains(status, "CapEff:\t0000000000000000\n") {
		t.Errorf("the service has capabilities:\n%s", status)
	}
}
