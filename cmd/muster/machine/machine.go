package machine

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"path/filepath"
	"slices"

	"muster/cmd/muster/embedded"
	"muster/isolate"
	"muster/isolate/device/gpu"
	"muster/isolate/fetch"
	"muster/isolate/network"
	"muster/isolate/network/cluster"
	"muster/isolate/reconcile"
	"muster/isolate/runc"
	"muster/isolate/secret"
	"muster/isolate/volume"
	"muster/isolate/volume/csi"
	"muster/node"
	"muster/node/agent/diskspace"
	"muster/node/config"
	clusternetwork "muster/node/network"
	"muster/node/network/dns/nameserver"
	"muster/telemetry/bpf"
)

func openDriver(cfg config.Config, gpus *gpu.Driver, log *slog.Logger) (*runc.Driver, error) {
	shim, err := embedded.Shim()
	if err != nil {
		return nil, err
	}
	if shim == nil {
		log.Warn("no embedded shim, so every task starts a full copy of this binary; build with make to embed it")
	}
	c, err := driverConfig(cfg, shim)
	if err != nil {
		return nil, err
	}
	c.TransientDir = "/run/muster-checks"
	c.Rights.GPUAll, c.Rights.GPUEdits = gpus.SharedDevices, map[string]*gpu.Edits{}
	for _, g := range gpus.GPUs {
		c.Rights.GPUs = append(c.Rights.GPUs, append([]string{g.File}, g.ExtraFiles...))
		c.Rights.GPUEdits[g.File] = g.Edits
	}
	return runc.New(c, log)
}

func driverConfig(cfg config.Config, shim io.ReaderAt) (runc.Config, error) {
	c, err := isolation(cfg.Isolation)
	if err != nil {
		return c, fmt.Errorf("%w: %w", config.ErrConfig, err)
	}
	c.Rights.Unconfined = cfg.Unconfined
	c.Dir, c.Hidden, c.Program = cfg.ContainerDir(), cfg.HiddenPaths(), shim
	return c, nil
}

// openSteps creates the setup steps that prepare a container's network and volumes. It also returns the network step.
func openSteps(
	cfg config.Config, server *nameserver.Server, clusterNetwork bool, log *slog.Logger,
) ([]isolate.Step, *network.Step, error) {
	networks, err := network.New(network.Config{
		Cluster: clusterNetwork, Shared: hasSharedNetwork(cfg, log), Cgroup: cfg.CgroupRoot,
		Dir: cfg.NetworkDir(), Subnet: cfg.Subnet, Configs: cfg.CNIConfigs, Plugins: cfg.CNIPlugins, DNS: cfg.ContainerDNS,
		Resolver: server.AddressFor, ClusterDomain: server.ClusterDomain(), LocalHost: server.LocalHost,
		ProjectDomain: nameserver.ProjectDomain, IsRemoved: server.IsServiceRemoved, DockerRules: cfg.DockerUserRules,
	}, log)
	if err != nil {
		return nil, nil, err
	}
	volumes, err := volume.New(cfg.VolumeConfig())
	if err != nil {
		return nil, nil, fmt.Errorf("%w: %w", config.ErrConfig, err)
	}
	return []isolate.Step{networks, volumes}, networks, nil
}

func openCSI(cfg config.Config, log *slog.Logger) (*csi.Step, error) {
	return csi.New(csi.Config{
		Dir: filepath.Join(cfg.Dir, "csi"), AllowPlugins: cfg.Privileged, Secret: secret.Dir(cfg.SecretDir).Value,
	}, log)
}

// Open creates the components that run and measure tasks on this machine, and a function that closes them.
// With allowMissingGPUs, the machine may have fewer GPUs than the setting resources declares.
func Open(cfg config.Config, allowMissingGPUs bool, log *slog.Logger) (node.Machine, func(), error) {
	if what, do := CheckFilesystem(cfg.Dir); what != "" {
		log.Warn("some tasks will not work on the file system of the node directory", "what", what, "do", do)
	}
	networkOff, err := openClusterNetwork(cfg)
	if err != nil {
		return node.Machine{}, nil, err
	}
	gpus, missingGPUs, err := openGPUs(cfg, allowMissingGPUs, log)
	if err != nil {
		return node.Machine{}, nil, err
	}
	csiStep, err := openCSI(cfg, log)
	if err != nil {
		return node.Machine{}, nil, err
	}
	driver, err := openDriver(cfg, gpus, log)
	if err != nil {
		return node.Machine{}, nil, err
	}
	images, err := openImages(cfg, log)
	if err != nil {
		return node.Machine{}, nil, errors.Join(err, driver.Close())
	}
	// Get the DNS sockets from muster-net first, because it exits when the tunnel device is removed.
	server := openNames(cfg, networkOff == nil, log)
	if networkOff != nil {
		if err := cluster.Remove(cfg.NetworkDir()); err != nil {
			log.Warn("failed to remove the cluster network from this machine", "err", err)
		}
	}
	steps, networks, err := openSteps(cfg, server, networkOff == nil, log)
	if err != nil {
		return node.Machine{}, nil, errors.Join(err, driver.Close())
	}
	var kernel *cluster.Network
	if networkOff == nil {
		kernel = networks.Cluster()
	}
	monitor := newMonitor(cfg, kernel, log)
	steps[slices.Index(steps, isolate.Step(networks))] = monitoredNetworks{networks, monitor}
	var nodeKernel clusternetwork.Kernel // must not hold a nil pointer
	if kernel != nil {
		nodeKernel = monitoredKernel{kernel, monitor}
	}
	source := bpf.NewOnDemand(log)
	fetcher, err := openFetcher(cfg)
	if err != nil {
		return node.Machine{}, nil, errors.Join(err, source.Close(), driver.Close())
	}
	netBinary, _ := embedded.NetBinary() // if the binary is missing, openClusterNetwork has disabled the network
	if networkOff != nil {
		stopNetProcess(cfg, log) // stop a muster-net from an earlier daemon; its DNS sockets were taken over above
	}
	stopMonitor := startMonitor(monitor, cfg, networkOff)
	done := func() {
		stopMonitor()
		images.Close()
		if ids, err := driver.List(); err == nil && len(ids) == 0 && !cfg.IngressNode {
			stopNetProcess(cfg, log)
		}
		if err := errors.Join(server.Close(), source.Close(), driver.Close()); err != nil {
			log.Warn("failed to shut down cleanly", "err", err)
		}
	}
	// Fetch URIs before setting up volumes. A volume may refer to a fetched file, and would be created as a directory
	// if the file did not exist yet.
	secrets := secret.Step{Dir: secret.Dir(cfg.SecretDir), Cache: secret.NewCache(filepath.Join(cfg.Dir, "secrets"))}
	first := []isolate.Step{secrets, images.Step(), gpu.Step{Driver: gpus}, fetcher, csiStep}
	steps = slices.Concat(first, steps)
	caches := []diskspace.Cache{
		{Dir: cfg.ImageDir(), UnusedBytes: images.UnusedBytes, Evict: images.Evict, EvictRetained: images.EvictRetained},
		{
			Dir: fetcher.CacheDir(), UnusedBytes: func() int64 { return fetcher.Stats().CacheUsed },
			Evict: func(context.Context, func() bool) error { fetcher.EvictAll(); return nil },
		},
	}
	return node.Machine{
		Driver:  hookedDriver{isolate.WithSteps(failureReporter{driver, images.RecordFailure, monitor}, steps...), source, kernel},
		Control: driver, Attacher: driver, Source: source, FetchStats: fetcher.Stats, Images: images, Caches: caches,
		ShareFetches: fetcher.EnableSharing, Secrets: secrets.Cache,
		OpenHostDirectory: cfg.VolumeConfig().OpenHostDirectory,
		CSI:               csiStep,
		Fitness:           monitor.Current,
		ProbeDisk:         true,
		MissingGPUs:       missingGPUs,
		Network: clusternetwork.Machine{
			ClusterNetwork: networkOff == nil, NetworkOff: networkOff, NetBinary: netBinary, Kernel: nodeKernel,
			SharesNetwork: networkOff != nil && hasSharedNetwork(cfg, log),
			Names:         server, Reconciler: newReconciler(driver, networks, kernel, log),
			FilterLinkLocal: networks.FilterLinkLocal,
			Detach: func(pid int) error {
				defer refreshCgroups(kernel)
				return driver.Detach(pid)
			},
		},
	}, done, nil
}

// newReconciler returns the loop that repairs the machine. kernel is nil if the cluster network is off.
func newReconciler(driver *runc.Driver, networks *network.Step, kernel *cluster.Network, log *slog.Logger) *reconcile.Loop {
	containers := driver.Checks()
	mounts, hosts := containers[reconcile.EtcFiles], driver.HostsCheck(networks.UpdateHostAddress)
	containers[reconcile.EtcFiles] = func(fix reconcile.Fix) error { return errors.Join(mounts(fix), hosts(fix)) }
	checks := []reconcile.Checks{containers, networks.Checks()}
	if kernel != nil {
		checks = append(checks, kernel.Checks())
	}
	files, err := driver.CoveredPaths()
	if err != nil {
		log.Warn("failed to list the paths that are hidden from tasks; polling them instead", "err", err)
	}
	return reconcile.New(reconcile.KernelSources(files), log, checks...)
}

// hookedDriver loads the eBPF programs before the first container starts, and notifies the cluster network of each
// container that has started.
type hookedDriver struct {
	*isolate.StepDriver
	source *bpf.OnDemand
	kernel *cluster.Network // nil if the cluster network is off
}

func (d hookedDriver) Start(ctx context.Context, spec isolate.Spec) (isolate.Status, error) {
	d.source.Load()
	defer refreshCgroups(d.kernel)
	return d.StepDriver.Start(ctx, spec)
}

// refreshCgroups tells the cluster network, if it is enabled, to look for newly created cgroups. A failure does not
// affect the process that has just started. The error appears in the network's status, and the next update tries again.
func refreshCgroups(kernel *cluster.Network) {
	if kernel != nil {
		_ = kernel.RefreshCgroups()
	}
}

// openFetcher creates the fetcher that downloads the URIs of tasks.
func openFetcher(cfg config.Config) (*fetch.Fetcher, error) {
	c, err := cfg.FetcherConfig()
	if err != nil {
		return nil, err
	}
	return fetch.New(c)
}
