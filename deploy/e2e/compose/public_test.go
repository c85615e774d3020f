//go:build release

package compose

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"muster/deploy/e2e"
	"muster/isolate/isolatetest"
)

// harmlessWarning matches the warnings after which containers see the same as in Docker. Any other is a difference.
var harmlessWarning = regexp.MustCompile(`variable is not set|becomes a volume|run on one node|stays on one node|` +
	`the service starts only (if the path|on nodes)`)

// runningFixtures is the number of Docker Compose's fixture projects that run. Raise it when more do.
const runningFixtures = 46

// TestComposeRunsPublicProjects counts the projects that run without a reported difference from Docker, and fails if
// the count has fallen. A project counts if its unedited files translate with only harmless warnings, and if `up` then
// succeeds in the same way with a stand-in image, after at most the command that it prints.
func TestComposeRunsPublicProjects(t *testing.T) {
	corpus, dirs, minimum := listPublicProjects(t) // may download, which is impossible in the namespace
	if out, err := exec.Command("../testdata/install-docker.sh").CombinedOutput(); err != nil {
		t.Fatalf("install Docker: %v: %s", err, out)
	}
	if isolatetest.RerunInNetworkNamespace(t) {
		return
	}
	e2e.StartComposeCluster(t)
	passed := 0
	for n, dir := range dirs {
		p := publicProject{t: t, name: fmt.Sprint("p", n), corpus: corpus, scratch: t.TempDir()}
		p.dir = filepath.Join(p.corpus, dir)
		if err := p.check(); err != nil {
			t.Logf("DIFFERS %s: %s", dir, strings.ReplaceAll(err.Error(), "\n", " | "))
		} else {
			passed++
			t.Logf("RUNS %s", dir)
		}
	}
	t.Logf("%d of %d projects run", passed, len(dirs))
	if passed < minimum {
		t.Errorf("%d projects run, but %d did before", passed, minimum)
	}
}

// listPublicProjects returns the projects' directories relative to corpus, and how many of them must run. They are
// Docker Compose's fixtures, unless COMPOSE_PROJECTS names a file that lists others, relative to itself.
// COMPOSE_MINIMUM is then their last count.
func listPublicProjects(t *testing.T) (corpus string, dirs []string, minimum int) {
	if list := os.Getenv("COMPOSE_PROJECTS"); list != "" {
		text, err := os.ReadFile(list)
		e2e.NoError(t, err)
		minimum, err = strconv.Atoi(cmp.Or(os.Getenv("COMPOSE_MINIMUM"), "1"))
		e2e.NoError(t, err)
		return filepath.Dir(list), strings.Split(strings.TrimSpace(string(text)), "\n"), minimum
	}
	var fixtures string
	for name, c := range loadDifferentialSuite(t).Cases {
		if c.origin == "fixtures" && filepath.Base(name) == "compose.yaml" && c.Skip == "" && !c.Fails {
			fixtures, dirs = strings.TrimSuffix(c.file, name), append(dirs, filepath.Dir(name))
		}
	}
	slices.Sort(dirs)
	corpus = t.TempDir() // the module cache must not change
	e2e.NoError(t, os.CopyFS(corpus, os.DirFS(fixtures)))
	return corpus, dirs, runningFixtures
}

type publicProject struct {
	t                          *testing.T
	name, corpus, dir, scratch string
}

func (p publicProject) run(program string, args ...string) (out []byte, messages string, err error) {
	program, err = filepath.Abs(program)
	e2e.NoError(p.t, err)
	var stderr strings.Builder
	cmd := exec.Command(program, args...)
	cmd.Dir, cmd.Stderr = p.dir, &stderr
	cmd.Env = []string{
		"PATH=" + os.Getenv("PATH"), "DOCKER_HOST=" + os.Getenv("DOCKER_HOST"), "HOME=" + p.scratch, "PWD=" + p.dir,
	}
	if out, err = cmd.Output(); err != nil {
		err = fmt.Errorf("%w: %s", err, &stderr)
	}
	return out, stderr.String(), err
}

// compose fails if muster fails or reports a difference.
func (p publicProject) compose(args ...string) error {
	_, messages, err := p.run(e2e.Binary, append([]string{"compose", "-p", p.name}, args...)...)
	if err != nil {
		return err
	}
	for line := range strings.SplitSeq(messages, "\n") {
		if strings.Contains(line, "warning:") && !harmlessWarning.MatchString(line) {
			err = errors.Join(err, errors.New(line))
		}
	}
	return err
}

func (p publicProject) check() error {
	if err := p.compose("config"); err != nil {
		return err
	}
	up := []string{"-f", p.writeStandIn(), "--project-directory", p.dir, "up", "--timeout=3m"}
	err := p.compose(up...)
	if err != nil && settingsCommand.MatchString(err.Error()) {
		if err = runSettingsCommand(err.Error()); err == nil {
			err = p.compose(up...)
		}
	}
	_, _, downErr := p.run(e2e.Binary, "compose", "-p", p.name, "down", "--all-volumes")
	return errors.Join(err, downErr)
}

// writeStandIn writes the project as Docker Compose resolves it, without what depends on its images or its machine.
func (p publicProject) writeStandIn() string {
	text, _, err := p.run(e2e.SourcePath("bin/docker/compose/bin/docker-compose"), "-p", p.name, "config", "--format=json")
	e2e.NoError(p.t, err)
	var project map[string]any
	e2e.NoError(p.t, json.Unmarshal(text, &project))
	services := objectsIn(project["services"])
	for _, s := range services {
		p.replaceImage(s)
	}
	for _, s := range services {
		for name, need := range objectsIn(s["depends_on"]) {
			if need["condition"] == "service_completed_successfully" && services[name] != nil {
				services[name]["entrypoint"] = []string{"/bin/sleep", "0"}
				delete(services[name], "healthcheck")
				delete(services[name], "x-muster")
			}
		}
	}
	for _, v := range objectsIn(project["volumes"]) {
		if options := objectsIn(v)["driver_opts"]; strings.Contains(fmt.Sprint(options["o"]), "bind") {
			options["device"] = p.confine(fmt.Sprint(options["device"]))
		}
	}
	text, err = json.Marshal(project)
	file := filepath.Join(p.scratch, "compose.json")
	e2e.NoError(p.t, errors.Join(err, os.WriteFile(file, text, 0o600)))
	return file
}

func (p publicProject) replaceImage(s map[string]any) {
	for _, key := range []string{"build", "command", "platform", "pull_policy", "post_start", "pre_stop"} {
		delete(s, key)
	}
	if strings.Trim(fmt.Sprint(s["user"]), "0123456789:") != "" {
		delete(s, "user")
	}
	s["image"], s["entrypoint"], s["stop_signal"] = "box", []string{"/bin/sleep", "9999"}, "SIGKILL"
	s["healthcheck"] = e2e.Object{"test": []string{"CMD", "/bin/sleep", "0"}, "interval": "1m"}
	s["x-muster"] = e2e.Object{"shutdownDelaySeconds": 0}
	if s["devices"] != nil {
		s["devices"] = []string{"/dev/net/tun"}
	}
	for _, m := range objectsIn(s["volumes"]) {
		if m["type"] == "bind" && m["source"] != "/etc/localtime" && m["source"] != "/etc/timezone" {
			m["source"] = p.confine(fmt.Sprint(m["source"]))
		}
	}
}

// confine makes a local path relative again, and moves a host path into the temporary directory.
func (p publicProject) confine(source string) string {
	if strings.HasPrefix(source, p.corpus+"/") || strings.HasPrefix(source, p.scratch+"/") {
		relative, err := filepath.Rel(p.dir, source)
		e2e.NoError(p.t, err)
		return "./" + relative
	}
	return filepath.Join(p.scratch, "host", filepath.Join("/", source))
}

// objectsIn returns the objects in a JSON object or list, by key or index.
func objectsIn(value any) map[string]map[string]any {
	found := map[string]map[string]any{}
	members, _ := value.(map[string]any)
	for key, member := range members {
		found[key], _ = member.(map[string]any)
	}
	list, _ := value.([]any)
	for n, member := range list {
		found[fmt.Sprint(n)], _ = member.(map[string]any)
	}
	return found
}
