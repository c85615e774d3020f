package podstart

import (
	"bytes"
	"context"
	_ "embed"
	"errors"
	"fmt"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"

	"muster/deploy/e2e/kubernetes/fixture"
	"muster/deploy/e2e/kubernetes/testimage"
)

//go:embed plain.sh
var plainScript string

// plainService has about the CPU weight of the other cluster's containers together. It waits for its script.
const plainService = `
id: /plain
role: kubernetes
args: [sh, -c, "until [ -e /start.sh ]; do sleep 1; done; exec sh /start.sh"]
cpus: 0.65
mem: 1024
resourceLimits: {cpus: unlimited, mem: unlimited}
networks: [{name: muster}]
container:
  type: DOCKER
  portMappings: []
  docker: {image: %q, privileged: true, parameters: [{key: volume, value: /var/lib/node}]}
`

// startPlain starts a copy of a cluster with an empty etcd, and warms it up with one pod.
func startPlain(ctx context.Context, m *fixture.Machine, image string, original map[string]process) (api, error) {
	definition := filepath.Join(filepath.Dir(m.Daemon.Dir), "plain.yaml")
	if err := os.WriteFile(definition, fmt.Appendf(nil, plainService, image), 0o644); err != nil {
		return api{}, err
	}
	if _, err := m.Muster(ctx, "service", "run", definition); err != nil {
		return api{}, err
	}
	var container process
	if err := retry(ctx, func() error {
		tasks, err := listTasks(ctx, m)
		for _, t := range tasks {
			if container = (process{pid: t.PID}); strings.HasPrefix(t.ID, "plain.") {
				return nil
			}
		}
		return errors.Join(errors.New("the container is not running"), err)
	}); err != nil {
		return api{}, err
	}
	if err := copyConfiguration(ctx, original, container); err != nil {
		return api{}, err
	}
	if err := writeScript(original, container); err != nil {
		return api{}, err
	}
	a, err := connect(ctx, process{container.pid, original[apiServer].args})
	if err == nil {
		_, err = a.runPods(ctx, 1)
	}
	return a, err
}

// copyConfiguration copies the components' files and the pods' image to the plain cluster's container.
func copyConfiguration(ctx context.Context, original map[string]process, to process) error {
	for _, from := range original {
		for _, dir := range []string{"/dev/shm", "/run/secrets", "/run/kubernetes"} {
			if _, err := os.Stat(from.path(dir)); errors.Is(err, os.ErrNotExist) {
				continue
			}
			out, err := exec.CommandContext(ctx, "cp", "-RT", from.path(dir), to.path(dir)).CombinedOutput()
			if err != nil {
				return fmt.Errorf("copy %s: %w: %s", dir, err, out)
			}
		}
	}
	file := to.path(original[scheduler].flag("config"))
	config, err := os.ReadFile(file)
	if err != nil {
		return err
	}
	return errors.Join(
		os.WriteFile(file, extenders.ReplaceAll(config, nil), 0o600),
		testimage.WriteBusybox(to.path("/busybox.tar"), "docker.io/library/"+fixture.Busybox))
}

var extenders = regexp.MustCompile(`(?m)^extenders:\n([- ].*\n)*`)

func writeScript(original map[string]process, to process) error {
	var script bytes.Buffer
	fmt.Fprintf(&script, "api_address=%s node_address=%s\n",
		original[apiServer].flag("advertise-address"), original[kubelet].flag("node-ip"))
	etcd, err := url.Parse(original[apiServer].flag("etcd-servers"))
	if err != nil {
		return err
	}
	_, domain, _ := strings.Cut(etcd.Hostname(), "etcd.")
	fmt.Fprintf(&script, "host_names='%s api.%s'\n%s", etcd.Hostname(), domain, plainScript)
	for _, name := range componentNames {
		fmt.Fprintf(&script, "supervise '%s' &\n", strings.Join(original[name].args, "' '"))
	}
	script.WriteString("wait\n")
	if err := os.WriteFile(to.path("/start.new"), script.Bytes(), 0o600); err != nil {
		return err
	}
	return os.Rename(to.path("/start.new"), to.path("/start.sh"))
}
