package versus

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"muster/deploy/testbed"
	"muster/deploy/testbed/hosts"
)

// musterNode is a cluster of one node.
type musterNode struct {
	*machine
	daemon *testbed.Machine
}

func startMuster(ctx context.Context, undo *cleanups, binary string) (*musterNode, error) {
	m, err := newMachine(undo, "muster")
	if err != nil {
		return nil, err
	}
	c, err := testbed.Start(ctx, testbed.Config{
		Muster: binary, Dir: m.dir, Hosts: []*hosts.Host{m.Host}, Resources: "cpus:128;mem:131072;disk:65536",
	})
	if err != nil {
		return nil, err
	}
	undo.add(c.Stop)
	m.env = append(m.env, "MUSTER_API="+c.Machines[0].API())
	return &musterNode{m, c.Machines[0]}, nil
}

func (m *musterNode) runTasks(ctx context.Context, count int, argv []string, running func()) error {
	args := []string{"run", "-o", "json", "--instances", strconv.Itoa(count), "--"}
	cmd := m.command(ctx, m.daemon.Muster, append(args, argv...)...)
	var stderr strings.Builder
	cmd.Stderr = &stderr
	stdout, err := cmd.StdoutPipe()
	if err != nil {
		return err
	}
	if err := m.Do(cmd.Start); err != nil {
		return err
	}
	events := bufio.NewScanner(stdout)
	for events.Scan() {
		if strings.Contains(events.Text(), `"TASK_RUNNING"`) {
			running()
		}
	}
	if err := errors.Join(events.Err(), cmd.Wait()); err != nil {
		return fmt.Errorf("muster run: %w: %s", err, &stderr)
	}
	return nil
}

func (m *musterNode) prepareProject(ctx context.Context, image string) error {
	// The setting only shortens `down`, which is not measured.
	return errors.Join(m.write("compose.yaml", fmt.Sprintf(composeFile, "x-muster: {shutdownDelaySeconds: 0}")),
		m.run(ctx, m.daemon.Muster, "image", "push", image))
}

func (m *musterNode) up(ctx context.Context) (time.Time, error) {
	return m.compose(ctx, services, "up")
}

// scale edits the file, because earlier releases have no flag for it.
func (m *musterNode) scale(ctx context.Context) (time.Time, error) {
	if err := m.write("scale.yaml", fmt.Sprintf("services: {web: {deploy: {replicas: %d}}}", replicas)); err != nil {
		return time.Time{}, err
	}
	return m.compose(ctx, services-1+replicas, "-f", "scale.yaml", "up")
}

func (m *musterNode) down(ctx context.Context) error {
	_, err := m.compose(ctx, 0, "down")
	return err
}

// compose returns the time at which a command exited. It verifies the number of healthy containers afterwards.
func (m *musterNode) compose(ctx context.Context, want int, args ...string) (time.Time, error) {
	args = append([]string{"compose", "-p", "shop", "-f", "compose.yaml"}, args...)
	if err := m.run(ctx, m.daemon.Muster, args...); err != nil {
		return time.Time{}, err
	}
	exited, healthy := time.Now(), 0
	var list struct{ Apps []struct{ TasksHealthy int } }
	err := m.daemon.GetJSON(ctx, "/v2/apps?embed=apps.counts", &list)
	for _, a := range list.Apps {
		healthy += a.TasksHealthy
	}
	if err == nil && healthy != want {
		err = fmt.Errorf("muster has %d healthy containers, expected %d", healthy, want)
	}
	return exited, err
}
