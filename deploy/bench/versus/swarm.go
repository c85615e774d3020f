package versus

import (
	"context"
	"errors"
	"fmt"
	"os"
	"time"

	"muster/deploy/testbed"
)

// swarmPollInterval is long enough not to slow Docker down. It does not affect the measured times.
const swarmPollInterval = 200 * time.Millisecond

// swarm is a Docker Swarm of one node.
type swarm struct {
	*machine
	api
	cli, version string
}

func startSwarm(ctx context.Context, undo *cleanups, tools string) (*swarm, error) {
	m, err := newMachine(undo, "docker")
	if err != nil {
		return nil, err
	}
	socket, cgroup := m.path("socket"), fmt.Sprint("docker-bench-", os.Getpid())
	m.env = append(m.env, "DOCKER_HOST=unix://"+socket, "DOCKER_SERVICE_PREFER_OFFLINE_IMAGE=1",
		fmt.Sprintf("PATH=%[1]s/usr/bin:%[1]s/usr/sbin:%[1]s/iptables/bin:%s", tools, os.Getenv("PATH")))
	if err := m.write("daemon.json", fmt.Sprintf(`{"deprecated-key-path": %q}`, m.path("key.json"))); err != nil {
		return nil, err
	}
	// With an explicit storage driver, Docker cannot fall back to one that copies the image for each container.
	if err := m.startDaemon(undo, cgroup, "dockerd", "--config-file=daemon.json", "--host=unix://"+socket,
		"--data-root="+m.path("data"), "--storage-driver=overlay2", "--cgroup-parent=/"+cgroup,
		"--exec-opt=native.cgroupdriver=cgroupfs", "--log-level=warn"); err != nil {
		return nil, err
	}
	s := &swarm{machine: m, api: api{m.Host, "unix", socket}, cli: tools + "/usr/bin/docker"}
	var engine struct{ Version string }
	err = testbed.Await(ctx, "Docker to start", func() bool { return s.get(ctx, "/version", &engine) == nil })
	if err == nil {
		err = s.run(ctx, s.cli, "swarm", "init", "--advertise-addr", address)
	}
	s.version = "Docker " + engine.Version
	return s, m.withLog(err)
}

func (s *swarm) prepareProject(ctx context.Context, image string) error {
	return errors.Join(s.write("compose.yaml", fmt.Sprintf(composeFile, "deploy: {endpoint_mode: dnsrr}")),
		s.run(ctx, s.cli, "load", "--input", image))
}

func (s *swarm) up(ctx context.Context) (time.Time, error) {
	return s.deploy(ctx, services, "stack", "deploy", "--resolve-image=never", "--compose-file=compose.yaml", "shop")
}

func (s *swarm) scale(ctx context.Context) (time.Time, error) {
	return s.deploy(ctx, services-1+replicas, "service", "scale", "--detach", fmt.Sprint("shop_web=", replicas))
}

// deploy runs a command, and returns the time at which the manager stored the last task as running. A task is starting
// until it is healthy. A failed task is an error, because its restart delay would distort the result.
// Moby: daemon/cluster/executor/container/controller.go, Start.
func (s *swarm) deploy(ctx context.Context, want int, args ...string) (last time.Time, err error) {
	if err := s.run(ctx, s.cli, args...); err != nil {
		return last, err
	}
	for running := 0; running != want; {
		var tasks []struct {
			UpdatedAt time.Time
			Status    struct{ State, Err string }
		}
		if err := errors.Join(testbed.Pause(ctx, swarmPollInterval), s.get(ctx, "/tasks", &tasks)); err != nil {
			return last, err
		}
		running = 0
		for _, t := range tasks {
			switch t.Status.State {
			case "failed", "rejected":
				return last, fmt.Errorf("a Swarm task failed: %s", t.Status.Err)
			case "running":
				if running++; t.UpdatedAt.After(last) {
					last = t.UpdatedAt
				}
			}
		}
	}
	return last, nil
}

func (s *swarm) down(ctx context.Context) error {
	if err := s.run(ctx, s.cli, "stack", "rm", "shop"); err != nil {
		return err
	}
	empty := func(path string) bool {
		var list []struct{}
		return s.get(ctx, path, &list) == nil && len(list) == 0
	}
	return testbed.AwaitFor(ctx, 3*testbed.Timeout, "Swarm to remove the project", func() bool {
		return empty("/containers/json?all=1") && empty("/tasks") && empty(`/networks?filters={"name":["shop"]}`)
	})
}
