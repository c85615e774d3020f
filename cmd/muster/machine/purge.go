package machine

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"slices"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"
	"golang.org/x/sys/unix"

	"muster/isolate"
	"muster/isolate/gpu"
	"muster/isolate/network/cluster"
	"muster/node/config"
	"muster/node/netmap"
	"muster/node/network/ingress"
	"muster/node/network/paths"
	"muster/node/network/publish"
)

// DestroyContainers destroys the containers of a node whose daemon has stopped, and returns their number. If grace is
// positive, it first sends SIGTERM and waits up to that long. It also stops the ingress proxy and the port forwarder.
func DestroyContainers(ctx context.Context, cfg config.Config, grace time.Duration) (int, error) {
	log := slog.New(slog.DiscardHandler)
	runner, err := openDriver(cfg, &gpu.Driver{}, log)
	if err != nil {
		return 0, err
	}
	defer runner.Close()
	steps, _, err := openSteps(cfg, nil, false, log)
	if err != nil {
		return 0, err
	}
	images, err := openImages(cfg, log)
	if err != nil {
		return 0, err
	}
	defer images.Close()
	csiStep, err := openCSI(cfg, log)
	if err != nil {
		return 0, err
	}
	driver := isolate.WithSteps(runner, slices.Concat([]isolate.Step{images.Step(), csiStep}, steps)...)
	ids, err := driver.List()
	if err != nil {
		return 0, fmt.Errorf("%s: list containers: %w", cfg.Name, err)
	}
	ctx = context.WithoutCancel(ctx)
	gently, cancel := context.WithTimeout(ctx, grace)
	defer cancel()
	errs := []error{ingress.Stop(ctx, cfg.ClusterNetworkDir()), publish.Stop(ctx, cfg.ClusterNetworkDir())}
	// Stop CSI plugins after the containers whose volumes they unmount.
	plugins := slices.DeleteFunc(slices.Clone(ids), func(id isolate.ID) bool { return !csiStep.RunsPlugin(id) })
	for _, level := range append(byDepth(slices.DeleteFunc(slices.Clone(ids), csiStep.RunsPlugin)), plugins) {
		if grace > 0 {
			terminate(gently, driver, level)
		}
		errs = append(errs, destroyAll(ctx, driver, level))
	}
	// Stop muster-net last, because tasks need it while they shut down.
	errs = append(errs, paths.StopProcess(ctx, cfg.ClusterNetworkDir()))
	errs = append(errs, cluster.Remove(cfg.NetworkDir()), os.RemoveAll(netmap.SubstitutePath(cfg.ClusterNetworkDir())))
	return len(ids), errors.Join(errs...)
}

// terminate sends SIGTERM to containers and waits for them to exit until ctx is done.
func terminate(ctx context.Context, driver isolate.Driver, ids []isolate.ID) {
	var asked []isolate.ID
	for _, id := range ids {
		if driver.Signal(id, int(unix.SIGTERM), false) == nil { // a container that cannot be signalled is just destroyed
			asked = append(asked, id)
		}
	}
	for _, id := range asked {
		_, _ = driver.Wait(ctx, id) // the caller destroys containers that do not exit in time
	}
}

// byDepth groups containers by nesting depth, deepest first, because nested containers use their parent's network and
// files.
func byDepth(ids []isolate.ID) [][]isolate.ID {
	var levels [][]isolate.ID
	for _, id := range ids {
		depth := strings.Count(string(id), ".")
		for len(levels) <= depth {
			levels = append(levels, nil)
		}
		levels[depth] = append(levels[depth], id)
	}
	slices.Reverse(levels)
	return levels
}

// destroyAll destroys containers with a timeout of one minute each. It continues after failures.
func destroyAll(ctx context.Context, driver isolate.Driver, ids []isolate.ID) error {
	errs := make([]error, len(ids))
	var g errgroup.Group
	g.SetLimit(8)
	for i, id := range ids {
		g.Go(func() error {
			ctx, cancel := context.WithTimeout(ctx, time.Minute)
			defer cancel()
			if err := driver.Destroy(ctx, id); err != nil && !errors.Is(err, isolate.ErrUnknownContainer) {
				errs[i] = fmt.Errorf("destroy container %s: %w", id, err)
			}
			return nil
		})
	}
	_ = g.Wait() // errors are collected in errs
	return errors.Join(errs...)
}
