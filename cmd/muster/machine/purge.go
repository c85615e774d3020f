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

	"muster/isolate"
	"muster/isolate/device/gpu"
	"muster/isolate/network/cluster"
	"muster/node/agent/checkpoint"
	"muster/node/agent/ordering"
	"muster/node/config"
	"muster/node/netmap"
	"muster/node/network/ingress"
	"muster/node/network/paths"
	"muster/node/network/publish"
)

// DestroyContainers destroys the containers of a node whose daemon has stopped, and returns their number. If grace is
// positive, it first stops them gracefully; see ordering.Shutdown. It also stops the ingress proxy and the port
// forwarder. warn is called only if grace is positive.
func DestroyContainers(ctx context.Context, cfg config.Config, grace time.Duration, warn func(error)) (int, error) {
	log := slog.New(slog.DiscardHandler)
	runner, err := openDriver(cfg, &gpu.Driver{}, log)
	if err != nil {
		return 0, err
	}
	defer runner.Close()
	steps, networks, err := openSteps(cfg, nil, false, log)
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
	shutdown, cleanup := ordering.Shutdown{Driver: driver, Grace: grace}, context.WithoutCancel(ctx)
	var errs []error
	if grace > 0 && len(ids) > 0 {
		if shutdown.Journal, err = checkpoint.Read(checkpoint.Dir(cfg.AgentDir())); err != nil {
			warn(fmt.Errorf("the tasks' own grace periods and dependencies are unknown: %w", err))
			shutdown.Journal = checkpoint.NewState(0)
		}
	}
	// Stop CSI plugins after the containers whose volumes they unmount.
	plugins := slices.DeleteFunc(slices.Clone(ids), func(id isolate.ID) bool { return !csiStep.RunsPlugin(id) })
	for _, group := range [][]isolate.ID{slices.DeleteFunc(slices.Clone(ids), csiStep.RunsPlugin), plugins} {
		if shutdown.Journal != nil {
			shutdown.Stop(ctx, group)
		}
		for _, level := range byDepth(group) {
			errs = append(errs, destroyAll(cleanup, driver, level))
		}
	}
	// Stop the network's processes last, because tasks need them to finish their requests.
	errs = append(errs, ingress.Stop(cleanup, cfg.ClusterNetworkDir()), publish.Stop(cleanup, cfg.ClusterNetworkDir()))
	if grace == 0 { // a shutdown of the machine has a grace period, and keeps the logs
		errs = append(errs, os.RemoveAll(ingress.AccessLogDir(cfg.ClusterNetworkDir())))
	}
	errs = append(errs, paths.StopProcess(cleanup, cfg.ClusterNetworkDir()))
	errs = append(errs, cluster.Remove(cfg.NetworkDir()), os.RemoveAll(netmap.SubstitutePath(cfg.ClusterNetworkDir())))
	errs = append(errs, networks.RemoveDockerRules())
	return len(ids), errors.Join(errs...)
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
