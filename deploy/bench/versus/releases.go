package versus

import (
	"context"
	"errors"
	"fmt"
	"time"

	"muster/deploy/e2e/kubernetes/testimage"
)

const (
	firstUpRounds = 10
	updateRounds  = 2
	parallelism   = 5
)

// releaseFile is a small application. The parameter is a list of further services. Its health checks always pass,
// because a first check that races with the server would add a second to some samples.
const releaseFile = `
x-server: &server
  image: box
  command: [httpd, -f, -p, "8080", -h, /etc]
  restart: always
  stop_signal: SIGKILL
  healthcheck: {test: "true", interval: 1m}
configs: {site: {content: hello}}
services:
  db: *server
  migrate: {image: box, command: ["true"], depends_on: {db: {condition: service_healthy}}}
  web: &web
    <<: *server
    configs: [site]
    ports: ["8000:8080"]
    depends_on: {migrate: {condition: service_completed_successfully}}
%s`

// startWithImage starts a node that has the image box.
func startWithImage(ctx context.Context, undo *cleanups, binary string) (*musterNode, error) {
	m, err := startMuster(ctx, undo, binary)
	if err != nil {
		return nil, err
	}
	image := m.path("box.tar")
	if err := testimage.WriteBusybox(image, "box:latest"); err != nil {
		return nil, err
	}
	return m, m.run(ctx, binary, "image", "push", image)
}

// FirstUp measures the series Up for a project with dependencies. The other system is an earlier muster binary.
func FirstUp(ctx context.Context, muster, earlier string) (r Result, err error) {
	var undo cleanups
	defer undo.run(&err)
	var nodes []*musterNode
	for _, binary := range []string{muster, earlier} {
		if binary == "" {
			continue
		}
		m, err := startWithImage(ctx, &undo, binary)
		if err != nil {
			return r, err
		}
		if err := m.write("compose.yaml", fmt.Sprintf(releaseFile, "")); err != nil {
			return r, err
		}
		nodes = append(nodes, m)
	}

	r, err = alternate(ctx, nodes, firstUpRounds, func(m *musterNode) (sample, error) {
		began := time.Now()
		exited, err := m.compose(ctx, 2, "up")
		if err != nil {
			return nil, err
		}
		return sample{Up: exited.Sub(began).Seconds()}, m.down(ctx)
	})
	r.Version = "the last release"
	return r, err
}

// The two files describe the same containers and the same update. Their parameters are the revision, the number of
// replicas, and the parallelism or its equivalent.
const (
	replicatedProject = `
services:
  web:
    image: box
    command: [httpd, -f, -p, "8080", -h, /etc]
    environment: {REVISION: "%d"}
    restart: always
    stop_signal: SIGKILL
    healthcheck: {test: "true", interval: 1m}
    deploy: {replicas: %d, update_config: {parallelism: %d}}
`
	replicatedService = `
id: /plain
args: [httpd, -f, -p, "8080", -h, /etc]
env: {REVISION: "%d"}
cpus: 0.05
mem: 64
resourceLimits: {cpus: unlimited, mem: unlimited}
networks: [{mode: container, name: muster}]
container: {docker: {image: box, parameters: [{key: stop-signal, value: SIGKILL}]}}
healthChecks:
  - protocol: COMMAND
    command: {value: "true"}
    delaySeconds: 0
    intervalSeconds: 60
instances: %d
upgradeStrategy: {minimumHealthCapacity: %g, maximumOverCapacity: 0}
`
)

// RollingUpdate measures the series Update with `compose up`. The other system is `service run`, on the same node.
func RollingUpdate(ctx context.Context, muster, _ string) (r Result, err error) {
	var undo cleanups
	defer undo.run(&err)
	m, err := startWithImage(ctx, &undo, muster)
	if err != nil {
		return r, err
	}

	revision := 0
	commands := [][]string{{"compose", "-p", "shop", "up"}, {"service", "run", "service.yaml"}}
	// The round that alternate discards creates the containers.
	r, err = alternate(ctx, commands, updateRounds, func(args []string) (sample, error) {
		revision++
		err := errors.Join(
			m.write("compose.yaml", fmt.Sprintf(replicatedProject, revision, replicas, parallelism)),
			m.write("service.yaml", fmt.Sprintf(replicatedService, revision, replicas, 1-float64(parallelism)/replicas)))
		if err != nil {
			return nil, err
		}
		began := time.Now()
		err = m.run(ctx, muster, args...)
		return sample{Update: time.Since(began).Seconds()}, err
	})
	r.Version = "muster service run"
	return r, err
}
