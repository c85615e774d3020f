package podstart

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"

	"muster/deploy/e2e/kubernetes/fixture"
	"muster/deploy/testbed"
	"muster/deploy/testbed/hosts"
)

const (
	apiServer = "kube-apiserver"
	scheduler = "kube-scheduler"
	kubelet   = "kubelet"
)

var componentNames = []string{
	"etcd", apiServer, "kube-controller-manager", scheduler, "containerd", kubelet, "kube-proxy", "coredns",
}

// process is a process in a container.
type process struct {
	pid  int
	args []string
}

// path returns the path at which this program finds a file of the process's container.
func (p process) path(file string) string { return fmt.Sprintf("/proc/%d/root%s", p.pid, file) }

func (p process) network() *hosts.Host {
	return &hosts.Host{Namespace: fmt.Sprintf("/proc/%d/ns/net", p.pid)}
}

// flag returns the value of an argument of the form --name=value.
func (p process) flag(name string) string {
	for _, arg := range p.args {
		if value, ok := strings.CutPrefix(arg, "--"+name+"="); ok {
			return value
		}
	}
	return ""
}

type task struct {
	ID  string `json:"task_id"`
	PID int    `json:"pid"`
}

func listTasks(ctx context.Context, m *fixture.Machine) ([]task, error) {
	var usage struct{ Tasks []task }
	err := m.Daemon.GetJSON(ctx, "/muster/v1/usage", &usage)
	return usage.Tasks, err
}

// findComponents waits until all components of Kubernetes run on a machine, and returns them by name.
func findComponents(ctx context.Context, m *fixture.Machine) (map[string]process, error) {
	found := map[string]process{}
	return found, retry(ctx, func() error {
		tasks, err := listTasks(ctx, m)
		for _, task := range tasks {
			pids, listErr := process{pid: task.PID}.network().Processes()
			err = errors.Join(err, listErr)
			for pid := range pids {
				line, _ := os.ReadFile(fmt.Sprintf("/proc/%d/cmdline", pid)) // the process may have exited
				args := strings.Split(strings.TrimSuffix(string(line), "\x00"), "\x00")
				if slices.Contains(componentNames, args[0]) {
					found[args[0]] = process{pid, args}
				}
			}
		}
		if len(found) < len(componentNames) {
			return errors.Join(fmt.Errorf("found %d of the processes %q", len(found), componentNames), err)
		}
		return nil
	})
}

// retry calls try until it succeeds.
func retry(ctx context.Context, try func() error) (err error) {
	timeout := testbed.AwaitFor(ctx, stepTimeout, "Kubernetes", func() bool {
		err = try()
		return err == nil
	})
	return errors.Join(timeout, err)
}
