//go:build release

package compose

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"muster/deploy/e2e"
)

const (
	observeStep = "observe"

	dockerSettleTime = 6 * time.Second // longer than any fixture's container runs before it exits
	observeTimeout   = 30 * time.Second
	stepTimeout      = 3 * time.Minute
)

// composeDriver runs differential cases in Docker or in muster.
type composeDriver struct {
	command string
	work    string // parent of the project directories
	env     []string
	pid     int // of a process in the network namespace that has the published ports
}

// observation has the facts of each step of a case, one per line.
type observation struct {
	Steps  [][]string
	Stderr string
}

// factMatcher reports whether the facts with a prefix equal those of Docker.
type factMatcher func(step int, facts []string, prefix string) bool

type caseRun struct {
	t      *testing.T
	driver composeDriver
	c      *differentialCase
	dir    string
	stderr strings.Builder
}

// run runs a case in a copy of its directory. For Docker, matches is nil.
func (d composeDriver) run(t *testing.T, c *differentialCase, matches factMatcher) (o observation) {
	r := &caseRun{t: t, driver: d, c: c, dir: filepath.Join(d.work, c.project())}
	e2e.NoError(t, os.RemoveAll(r.dir))
	e2e.NoError(t, os.CopyFS(r.dir, os.DirFS(filepath.Dir(c.file))))
	defer func() {
		if _, status := r.shell(`cd "$WORK"; unset COMPOSE_FILE; compose -p $COMPOSE_PROJECT_NAME down -v -t 0`); status != 0 {
			t.Logf("failed to remove the project: %s", strings.TrimPrefix(r.stderr.String(), o.Stderr))
		}
	}()
	for i, step := range c.Steps {
		var facts []string
		switch {
		case step != observeStep:
			lines, status := r.shell(step)
			facts = append(lines, fmt.Sprint("exit status ", status))
		case matches == nil:
			facts = r.observeSettled()
		default:
			facts = r.observeUntil(i, matches)
		}
		o.Steps = append(o.Steps, facts)
	}
	o.Stderr = r.stderr.String()
	return o
}

// shell runs a script and returns the lines of its standard output.
func (r *caseRun) shell(script string) (lines []string, status int) {
	ctx, cancel := context.WithTimeout(r.t.Context(), stepTimeout)
	defer cancel()
	const functions = `compose() { $ENGINE "$@"; }; quiet() { compose "$@" >&2; }; up() { quiet up -d --build "$@"; }; `
	cmd := exec.CommandContext(ctx, "sh", "-ec", functions+script)
	cmd.Dir, cmd.Stderr, cmd.SysProcAttr = r.dir, &r.stderr, &syscall.SysProcAttr{Setpgid: true}
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) }
	cmd.Env = slices.Concat(r.driver.env, []string{
		"ENGINE=" + r.driver.command, "COMPOSE_FILE=" + filepath.Base(r.c.file), "COMPOSE_PROJECT_NAME=" + r.c.project(),
	})
	for _, variable := range r.c.Env {
		cmd.Env = append(cmd.Env, strings.ReplaceAll(variable, "$PWD", r.dir))
	}
	out, err := cmd.Output()
	if cmd.ProcessState == nil || ctx.Err() != nil {
		r.t.Fatalf("%s: %s: %v\n%s", r.driver.command, script, err, &r.stderr)
	}
	return strings.FieldsFunc(string(out), func(c rune) bool { return c == '\n' }), cmd.ProcessState.ExitCode()
}

// observeSettled observes the project once its containers' states have stopped changing.
func (r *caseRun) observeSettled() []string {
	var previous []string
	for end := time.Now().Add(stepTimeout); time.Now().Before(end); time.Sleep(dockerSettleTime) {
		containers, states := r.states()
		if slices.Equal(states, previous) && !strings.Contains(fmt.Sprint(states), "starting") {
			return slices.Concat(states, r.connections(containers), r.logs())
		}
		previous = states
	}
	r.t.Fatalf("the containers keep changing: %q", previous)
	return nil
}

// observeUntil observes the project until it matches, or until the timeout.
func (r *caseRun) observeUntil(step int, matches factMatcher) []string {
	end := time.Now().Add(observeTimeout)
	for pause := time.Second; ; pause += pause / 2 {
		time.Sleep(pause)
		expired := time.Now().After(end)
		if containers, states := r.states(); expired || matches(step, states, "state ") {
			facts := slices.Concat(r.connections(containers), r.logs())
			_, states = r.states() // a container may have run only briefly
			if facts = append(facts, states...); expired || matches(step, facts, "") {
				return facts
			}
		}
	}
}

type listedContainer struct {
	Service, State, Health string
	ExitCode               int
	Publishers             []struct {
		TargetPort, PublishedPort int
		Protocol                  string
	}
}

// states omits containers that have never started, because muster creates a container only to start it.
func (r *caseRun) states() (running []listedContainer, facts []string) {
	lines, _ := r.shell("compose ps -a --format json") // an invalid project has no containers
	for _, line := range lines {
		var c listedContainer
		e2e.NoError(r.t, json.Unmarshal([]byte(line), &c))
		switch c.State {
		case "created":
		case "running":
			running, facts = append(running, c), append(facts, fmt.Sprintf("state %s: running %s", c.Service, c.Health))
		default:
			facts = append(facts, fmt.Sprintf("state %s: %s %d", c.Service, c.State, c.ExitCode))
		}
	}
	slices.Sort(facts)
	return running, append(facts, fmt.Sprintf("state of %d containers", len(facts)))
}

// connections requests each published port, and makes each running service connect to all others by name.
func (r *caseRun) connections(running []listedContainer) (facts []string) {
	names, scripts := slices.Clone(r.c.Names), map[string]string{}
	for _, c := range running {
		names = append(names, c.Service, r.c.project()+"-"+c.Service+"-1")
	}
	slices.Sort(names)
	names = slices.Compact(names)
	for _, c := range running {
		scripts["from "+c.Service] = fmt.Sprintf("compose exec -T %s probe connect %s", c.Service, strings.Join(names, " "))
		for _, p := range c.Publishers {
			if p.PublishedPort == 0 || p.Protocol != "tcp" {
				continue
			}
			label := fmt.Sprintf("port %d of %s", p.TargetPort, c.Service)
			if strings.Contains(r.c.text, fmt.Sprint(p.PublishedPort, ":")) { // otherwise the engine selects it
				label += fmt.Sprint(" at ", p.PublishedPort)
			}
			scripts[label] = fmt.Sprintf("nsenter -n -t %d timeout 5 busybox wget -qO- http://127.0.0.1:%d/ | cksum",
				r.driver.pid, p.PublishedPort)
		}
	}
	for label, script := range scripts {
		lines, _ := r.shell(script) // a failure shows as missing facts
		for _, line := range lines {
			facts = append(facts, label+": "+line)
		}
	}
	return facts
}

var composeLogLine = regexp.MustCompile(`^(\S+?)(?:-\d+)? +\| (.*)`)

// logs returns the distinct lines of each service's output. The probe's first line is repeated, to count the starts.
func (r *caseRun) logs() (facts []string) {
	lines, _ := r.shell("compose logs --no-color 2>&1") // a failure shows as missing facts
	for _, line := range lines {
		if m := composeLogLine.FindStringSubmatch(line); m != nil {
			if fact := "log " + m[1] + ": " + m[2]; strings.HasPrefix(m[2], "command ") || !slices.Contains(facts, fact) {
				facts = append(facts, fact)
			}
		}
	}
	return facts
}
