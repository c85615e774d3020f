package compose

import (
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"

	"go.yaml.in/yaml/v3"

	"muster/deploy/e2e"
)

// probeDir holds the probe, its Compose file, the machine's resolv.conf, and the output that make test-docker records.
const probeDir = "testdata/probe"

// The ways in which muster runs the probe.
const (
	viaCompose = "Compose"
	viaService = "service"
	viaJob     = "job"
)

// probeOptions is an entry of the probe's Compose file.
type probeOptions struct {
	User, Hostname string
	Command, Tmpfs []string
	CapAdd         []string `yaml:"cap_add"`
	CapDrop        []string `yaml:"cap_drop"`
	ReadOnly       bool     `yaml:"read_only"`
	SecurityOpt    []string `yaml:"security_opt"`
}

// probeContainer is one container in which muster runs the probe.
type probeContainer struct {
	probeOptions
	name, via string
}

func (c probeContainer) String() string { return c.via + " " + c.name }

func TestManualListsHowContainersDifferFromDocker_Long(t *testing.T) {
	if e2e.RerunIsolated(t) {
		return
	}
	inDocker, rows := readDockerRecording(t), readManualDifferences(t)
	containers := readProbeContainers(t)
	m := startProbeMachine(t)

	startProbes(t, m, containers)
	for _, c := range containers {
		awaitProbeLine(t, m, c, "ready")
	}
	stopProbes(m, containers)

	for _, c := range containers {
		observed := compareProbes(inDocker[c.name], awaitProbeLine(t, m, c, "finished"))
		checkDifferences(t, c, observed, rows)
	}
	for _, row := range rows {
		if !slices.ContainsFunc(containers, row.appliesTo) {
			t.Errorf("no container tests the manual's difference %v", row.difference)
		}
	}
}

func readProbeFile(t *testing.T, name string) string {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(probeDir, name))
	e2e.NoError(t, err)
	return string(text)
}

// readDockerRecording returns the probe's output in Docker, by the name of the Compose service.
func readDockerRecording(t *testing.T) map[string]string {
	sections := strings.Split(readProbeFile(t, "docker.txt"), "\n== ")
	inputs := readProbeFile(t, "compose.yaml") + readProbeFile(t, "probe.sh") + readProbeFile(t, "resolv.conf")
	if !strings.Contains(sections[0], fmt.Sprintf("%x", sha256.Sum256([]byte(inputs)))) {
		t.Fatal("the probe has changed since Docker's output was recorded: run make test-docker UPDATE=1")
	}

	outputs := map[string]string{}
	for _, section := range sections[1:] {
		name, output, _ := strings.Cut(section, "\n")
		outputs[name] = output
	}
	return outputs
}

func readProbeContainers(t *testing.T) (all []probeContainer) {
	var file struct{ Services map[string]probeOptions }
	e2e.NoError(t, yaml.Unmarshal([]byte(readProbeFile(t, "compose.yaml")), &file))
	for _, name := range slices.Sorted(maps.Keys(file.Services)) {
		for _, via := range []string{viaCompose, viaService, viaJob} {
			all = append(all, probeContainer{file.Services[name], name, via})
		}
	}
	return all
}

// startProbeMachine starts a cluster of one machine, which has the same resolv.conf and image as Docker's.
func startProbeMachine(t *testing.T) *e2e.Machine {
	machines := e2e.NewMachines(t, "cloud")
	m := machines[0]
	e2e.NoError(t, m.Boot(m.Node.Dir))
	e2e.NoError(t, m.Shell(`printf %s "$TEXT" >/etc/resolv.conf`, "TEXT="+readProbeFile(t, "resolv.conf")))
	e2e.FormCluster(t, machines)
	e2e.AwaitLeader(t, machines)

	busybox, err := exec.LookPath("busybox")
	e2e.NoError(t, err)
	build := exec.Command(e2e.SourcePath("deploy/vm/image.sh"), "probe", runtime.GOARCH, busybox, probeDir+"/probe.sh")
	build.Stderr = os.Stderr
	image, err := build.Output()
	e2e.NoError(t, err)
	archive := filepath.Join(t.TempDir(), "probe.tar")
	e2e.NoError(t, os.WriteFile(archive, image, 0o600))
	m.CLI("image", "push", archive)
	return m
}

// definition returns the service or job that corresponds to the Compose entry.
func (c probeContainer) definition() e2e.Object {
	parameters := []e2e.Object{}
	add := func(key string, values ...string) {
		for _, value := range values {
			if value != "" {
				parameters = append(parameters, e2e.Object{"key": key, "value": value})
			}
		}
	}
	add("hostname", c.Hostname)
	add("tmpfs", c.Tmpfs...)
	add("cap-add", c.CapAdd...)
	add("cap-drop", c.CapDrop...)
	add("security-opt", c.SecurityOpt...)
	if c.ReadOnly {
		add("read-only", "true")
	}
	docker := e2e.Object{"image": "probe", "parameters": parameters}

	fields := e2e.Object{
		"cpus": 0.01, "mem": 32, "taskKillGracePeriodSeconds": 60,
		"networks": []e2e.Object{{"mode": "container", "name": "muster"}},
	}
	if c.User != "" {
		fields["user"] = c.User
	}
	if c.Command != nil {
		fields["cmd"] = c.Command[2] // the argument of sh -c
	}

	if c.via == viaJob {
		fields["docker"] = docker
		return e2e.Object{"id": c.name, "run": fields}
	}
	fields["id"] = c.name
	fields["container"] = e2e.Object{"docker": docker}
	return fields
}

func startProbes(t *testing.T, m *e2e.Machine, containers []probeContainer) {
	m.CLI("compose", "-f", probeDir+"/compose.yaml", "up", "--detach")
	for _, c := range containers {
		if c.via == viaCompose {
			continue
		}
		text, err := json.Marshal(c.definition())
		e2e.NoError(t, err)
		file := filepath.Join(t.TempDir(), "definition.json")
		e2e.NoError(t, os.WriteFile(file, text, 0o600))

		if c.via == viaService {
			m.CLI("service", "run", "--wait=false", file)
			continue
		}
		m.CLI("job", "run", file)
		m.CLI("job", "start", c.name)
	}
}

func stopProbes(m *e2e.Machine, containers []probeContainer) {
	for _, c := range containers {
		switch c.via {
		case viaService:
			m.CLI("service", "scale", "--wait=false", c.name, "0")
		case viaJob:
			m.CLI("job", "stop", c.name)
		}
	}
	m.CLI("compose", "-f", probeDir+"/compose.yaml", "stop")
}

// awaitProbeLine returns a container's output once that has the given line.
func awaitProbeLine(t *testing.T, m *e2e.Machine, c probeContainer, line string) string {
	t.Helper()
	command := map[string][]string{
		viaCompose: {"service", "logs", "--no-log-prefix", "--since", "1h", "probe/" + c.name},
		viaService: {"service", "logs", "--no-log-prefix", "--since", "1h", c.name},
		viaJob:     {"job", "logs", c.name},
	}[c.via]

	output, err := e2e.Retry(t, fmt.Sprintf("the line %q of %v", line, c), func() (string, error) {
		output, err := m.TryCLI(command...)
		if err == nil && !strings.Contains(string(output), "\n"+line+"\n") {
			err = fmt.Errorf("the output is %q", output)
		}
		return string(output), err
	})
	e2e.NoError(t, err)
	return output
}
