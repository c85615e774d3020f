//go:build release

package fleet

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"muster/deploy/e2e"
	"muster/deploy/testbed"
	"muster/node/problems"
)

// An admin pastes the commands that `muster status` suggests for the most common problems.
func TestRemediesEndTheirProblems(t *testing.T) {
	if e2e.RerunIsolated(t) {
		return
	}
	f := newFleet(t)
	shared, err := os.MkdirTemp("", "remedies") // tasks fail until it has a file
	e2e.NoError(t, err)
	t.Cleanup(func() { e2e.NoError(t, os.RemoveAll(shared)) })
	e2e.NoError(t, os.Chmod(shared, 0o777))
	write := func(name, text string) string {
		file := filepath.Join(shared, name)
		e2e.NoError(t, os.WriteFile(file, []byte(strings.ReplaceAll(text, "DIR", shared)), 0o644))
		return file
	}
	deploy := func(fields string, flags ...string) {
		f.run(append([]string{"service", "run", write("s.yaml", "{cpus: 0.05, mem: 32, "+fields+"}")}, flags...)...)
	}

	f.run("rollout", "skip", "settings", "--node", "shop1")
	f.run("node", "settings", "set", "base", "--all", "host_path_volumes="+shared, "--wait=false")
	f.awaitOutput(`(?s)(current.*){2}`, "rollout", "status", "settings")
	f.applyRemedy(f.awaitProblem(problems.SettingsNotApplied, "shop1"))

	// These two problems take up to a minute to appear.
	backups := filepath.Join(shared, "backups")
	e2e.NoError(t, os.Mkdir(backups, 0o755))
	deploy(`id: /db, cmd: sleep 1000, backup: {schedule: "* * * * *", to: DIR/backups},
		pools: [shops], constraints: [[hostname, IS, shop1]],
		container: {volumes: [{containerPath: data, mode: RW, persistent: {size: 10}}]}`)
	e2e.NoError(t, os.RemoveAll(backups))
	write("backups", "not a directory")
	deploy(`id: /site, cmd: sleep 1000, expose: [{host: shop.test}]`, "--wait=false")

	const volumes = "volumes: [{containerPath: shared, hostPath: DIR, mode: RW}]"
	deploy(`id: /web, cmd: sleep 1000`)
	deploy(`id: /web, cmd: exit 3`, "--wait=false")
	deploy(`id: /mail, cmd: "test -e shared/mail && sleep 1000", backoffSeconds: 300, container: {`+volumes+"}", "--wait=false")
	deploy(`id: /till, cmd: "(mkdir shared/first || test -e shared/till) && touch ok; sleep 1000",
		healthChecks: [{protocol: COMMAND, command: {value: test -e ok}, delaySeconds: 1, gracePeriodSeconds: 0,
			intervalSeconds: 6, timeoutSeconds: 5, maxConsecutiveFailures: 1000}],
		mode: global, pools: [shops], container: {`+volumes+"}", "--wait=false")
	f.run("job", "run", write("j.yaml", `{id: report, run: {cmd: test -e shared/report, cpus: 0.05, mem: 32, `+volumes+"}}"))
	f.run("job", "start", "report")

	f.applyRemedy(f.awaitProblem(problems.ServiceCrashLooping, "/web"), "service restart")
	repair := func(p problems.Problem) {
		write(p.Subject.Name, "")
		f.applyRemedy(p)
	}
	repair(f.awaitProblem(problems.ServiceDown, "/mail"))
	repair(f.awaitProblem(problems.JobFailed, "report"))

	f.run("role", "quota", "set", "batch", "--limit", "cpus:0.02")
	deploy(`id: /batch, cmd: sleep 1000, role: batch`, "--wait=false")
	f.awaitOutput("the quota of role batch has 0.02 left", "service", "show", "/batch")
	f.run("framework", "explain", "marathon")
	f.run("service", "rm", "/batch")

	f.run("node", "deactivate", "shop1")
	f.applyRemedy(f.awaitProblem(problems.NodeOutOfService, "shop1"))

	f.run("token", "create", "--role", "any", "--ttl", "0", "--uses", "0")
	f.applyRemedy(f.awaitProblem(problems.JoinTokenUnlimited, ""))

	failed := f.awaitProblem(problems.BackupFailed, "/db")
	e2e.NoError(t, os.Remove(backups))
	e2e.NoError(t, os.Mkdir(backups, 0o755))
	f.applyRemedy(failed)

	f.run("volume", "restore", "/db")
	f.applyRemedy(f.awaitProblem(problems.MoveUnconfirmed, "/db"))

	repair(f.awaitProblem(problems.ServiceDegraded, "/till"))
	f.applyRemedy(f.awaitProblem(problems.NoIngressNode, ""))

	f.awaitOutput(`(?s)RUNNING +shop2`, "task", "list")
	f.shops[1].Node.Kill()
	down := f.awaitProblem(problems.NodeDown, "shop2")
	f.awaitOutput("RUNNING, node unresponsive", "service", "show", "/till")
	f.awaitOutput("RUNNING, agent disconnected", "task", "list")
	f.applyRemedy(down, "node replace")
}

// findProblem returns the zero Problem if `muster status` lists none. An empty subject matches any.
func (f *fleet) findProblem(kind problems.Kind, subject string) (_ problems.Problem, complete bool) {
	out, err := f.try("status", "-o", "json")
	if err != nil {
		f.t.Log(err) // the daemon may be restarting
		return problems.Problem{}, false
	}
	var list problems.List
	e2e.ParseJSON(f.t, []byte(out), &list)
	for _, p := range list.Problems {
		if p.Kind == kind && (subject == "" || p.Subject.Name == subject) {
			return p, true
		}
	}
	return problems.Problem{}, !list.Partial
}

func (f *fleet) awaitProblem(kind problems.Kind, subject string) (p problems.Problem) {
	f.t.Helper()
	defer f.logStatusOnFailure()
	e2e.AwaitFor(f.t, 90*time.Second, fmt.Sprint(kind, " ", subject), func() bool {
		p, _ = f.findProblem(kind, subject)
		return p.Kind != ""
	})
	return p
}

func (f *fleet) logStatusOnFailure() {
	if f.t.Failed() {
		f.t.Log(f.try("status"))
	}
}

// applyRemedy runs a remedy's commands in a shell on the laptop, except for the alternatives that do not apply, and
// waits for the problem to end.
func (f *fleet) applyRemedy(p problems.Problem, alternatives ...string) {
	f.t.Helper()
	defer f.logStatusOnFailure()
	f.t.Logf("%s: %s → %s", p.Summary, p.Cause, p.Remedy)
	binary, err := filepath.Abs(e2e.Binary)
	e2e.NoError(f.t, err)
	home := filepath.Join(f.dir, "home")
	for _, m := range regexp.MustCompile("`(muster [^`]+)`").FindAllStringSubmatch(p.Remedy, -1) {
		if slices.ContainsFunc(alternatives, func(command string) bool { return strings.Contains(m[1], command) }) {
			continue
		}
		shell := exec.Command("sh", "-c", m[1])
		shell.Env = append(os.Environ(), "HOME="+home, "XDG_CONFIG_HOME="+home, "PATH="+filepath.Dir(binary))
		if out, err := testbed.Output(f.t.Context(), f.laptop.Host, shell); err != nil {
			f.t.Errorf("%s: %v\n%s", m[1], err, out)
		}
	}
	e2e.AwaitFor(f.t, 90*time.Second, "the end of: "+p.Summary, func() bool {
		left, complete := f.findProblem(p.Kind, p.Subject.Name)
		return complete && left.Kind == ""
	})
}
