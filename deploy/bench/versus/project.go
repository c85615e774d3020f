package versus

import (
	"context"
	"fmt"
	"time"

	"muster/deploy/e2e/kubernetes/testimage"
)

const (
	projectRounds = 4
	services      = 3
	replicas      = 20 // of the service web, after scaling
)

// composeFile is the project. Its parameter is a line that only one of the systems needs.
const composeFile = `
version: "3.8"
services:
  web: &server
    image: box
    command: [httpd, -f, -p, "8080", -h, /etc]
    restart: always
    stop_signal: SIGKILL
    healthcheck: {test: [CMD, wget, -q, -O, /dev/null, "http://127.0.0.1:8080/hosts"], interval: 1s, start_period: 1m}
    %s
  api: *server
  db: *server
`

// projectRunner is muster or Swarm. up and scale return the time at which all containers were healthy.
type projectRunner interface {
	up(context.Context) (time.Time, error)
	scale(context.Context) (time.Time, error)
	down(context.Context) error
}

// Project measures the series Up and Scale. docker is the directory that install-docker.sh creates.
func Project(ctx context.Context, muster, docker string) (r Result, err error) {
	var undo cleanups
	defer undo.run(&err)
	ours, err := startMuster(ctx, &undo, muster)
	if err != nil {
		return r, err
	}
	image := ours.path("box.tar")
	if err := testimage.WriteBusybox(image, "box:latest"); err != nil {
		return r, err
	}
	if err := ours.prepareProject(ctx, image); err != nil {
		return r, err
	}
	measure := func(p projectRunner) (sample, error) { return timeProject(ctx, p) }
	if docker == "" {
		return alternate(ctx, []projectRunner{ours}, projectRounds, measure)
	}
	theirs, err := startSwarm(ctx, &undo, docker)
	if err != nil {
		return r, err
	}
	if err := theirs.prepareProject(ctx, image); err != nil {
		return r, err
	}
	r, err = alternate(ctx, []projectRunner{ours, theirs}, projectRounds, measure)
	r.Version = theirs.version
	return r, theirs.withLog(err)
}

func timeProject(ctx context.Context, p projectRunner) (sample, error) {
	began := time.Now()
	healthy, err := p.up(ctx)
	if err != nil {
		return nil, fmt.Errorf("deploy the project: %w", err)
	}
	scaling := time.Now()
	scaled, err := p.scale(ctx)
	if err != nil {
		return nil, fmt.Errorf("scale the project: %w", err)
	}
	return sample{Up: healthy.Sub(began).Seconds(), Scale: scaled.Sub(scaling).Seconds()}, p.down(ctx)
}
