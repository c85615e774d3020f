package executor

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"muster/offers/extension/nodestate"
	"muster/offers/mesos"
	executorv1 "muster/offers/mesos/executor"
)

const startTimeout = 5 * time.Minute

// node prepares the container and runs the Kubernetes components in it.
type node struct {
	env          environment
	config       componentConfig
	resources    []*mesos.Resource // the agent's total
	cgroups      cgroups
	state        state         // set by run, and locked until the process exits
	stopping     chan struct{} // closed once the node task is being killed
	certificates *certificates
	registries   *registryFiles
	started      chan struct{} // closed once the kubelet has started
	log          *slog.Logger
}

func newNode(env environment, subscribed *executorv1.Event_Subscribed, log *slog.Logger) (n *node, err error) {
	n = &node{
		env: env, config: componentConfig{subnet: env.subnet}, resources: subscribed.GetAgentInfo().GetResources(),
		cgroups: detectCgroups(cgroupRoot), started: make(chan struct{}), stopping: make(chan struct{}), log: log,
	}
	if err := json.Unmarshal(subscribed.GetExecutorInfo().GetData(), &n.config.NodeConfig); err != nil {
		return nil, fmt.Errorf("executor data: %w", err)
	}
	n.registries = newRegistryFiles(env, n.config.RegistryMirrors, log)
	n.certificates, err = newCertificates(configDir, log)
	return n, err
}

// run runs the components. It returns nil when ctx is canceled, or else the reason why the node failed.
func (n *node) run(ctx context.Context, send messageSender) error {
	registry, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return err
	}
	defer registry.Close()
	if n.state, err = lockState(ctx, nodestate.MountPath); err != nil {
		return err
	}
	if err := n.state.repair(n.log); err != nil {
		return fmt.Errorf("repair the node's state: %w", err)
	}
	if err := n.prepareContainer(); err != nil {
		return err
	}
	if err := errors.Join(n.configure(), n.registries.install(ctx, "http://"+registry.Addr().String())); err != nil {
		return err
	}
	group, groupCtx := errgroup.WithContext(ctx)
	group.Go(func() error { return servePushedImages(groupCtx, registry, n.env, n.log) })
	group.Go(func() error {
		n.registries.updateLoop(groupCtx, send)
		return nil
	})
	group.Go(func() error {
		n.certificates.renewLoop(groupCtx, n.config.address, send)
		return nil
	})
	group.Go(func() error {
		if err := n.startComponents(groupCtx, group); err != nil {
			return err
		}
		n.log.Info("node started", "node", n.config.Name, "address", n.config.address, "subnet", n.env.subnet)
		close(n.started)
		if err := n.state.markIntact(); err != nil {
			n.log.Warn("failed to mark the node's state as intact", "err", err)
		}
		restorePauseImageLoop(groupCtx, n.log)
		return nil
	})
	if err := group.Wait(); ctx.Err() == nil {
		return err
	}
	return nil
}

func (n *node) prepareContainer() error {
	if err := mountState(n.state.Name()); err != nil {
		return err
	}
	if err := maskSysctls(); err != nil {
		return fmt.Errorf("protect the machine's sysctls: %w", err)
	}
	if err := hideOtherCPUs(); err != nil {
		return fmt.Errorf("apply the container's cpuset: %w", err)
	}
	if err := n.cgroups.delegate(); err != nil {
		return fmt.Errorf("prepare cgroups: %w", err)
	}
	return shareMounts()
}

func (n *node) configure() (err error) {
	if n.config.address, err = findNodeAddress(); err != nil {
		return err
	}
	if n.config.oomScoreAdj, err = readNumber("/proc/self/oom_score_adj"); err != nil {
		return err
	}
	machine, err := readMachineCapacity()
	if err != nil {
		return err
	}
	n.config.reserved = machine.reserve(n.resources)
	files, err := n.config.files()
	for path, content := range files {
		err = errors.Join(err, writeFile(path, []byte(content)))
	}
	return errors.Join(err, writeHostFiles("/etc", n.env.frameworkID, n.config.Name), installPolicyPlugin())
}

// startComponents starts each component in group as soon as its dependencies are ready, and waits for them to listen.
func (n *node) startComponents(ctx context.Context, group *errgroup.Group) error {
	supervisor := supervisor{sandbox: n.env.sandbox, started: n.started, log: n.log}
	start := func(command []string) { group.Go(func() error { return supervisor.supervise(ctx, command) }) }
	waitCtx, cancel := context.WithTimeoutCause(ctx, startTimeout, fmt.Errorf("timed out after %v", startTimeout))
	defer cancel()

	startRuntime := n.superviseRuntime(ctx, group, supervisor)
	startRuntime(containerdCommand)
	if err := awaitListener(waitCtx, "unix", containerdSocket); err != nil {
		return n.state.suspect(ctx, fmt.Errorf("wait for containerd: %w", err))
	}
	if err := importPauseImage(waitCtx); err != nil {
		return n.state.suspect(ctx, err)
	}
	select {
	case <-n.certificates.ready:
	case <-waitCtx.Done():
		return fmt.Errorf("wait for certificates from the scheduler: %w", context.Cause(waitCtx))
	}
	if err := n.startEnforcer(ctx, group); err != nil {
		return fmt.Errorf("enforce network policies: %w", err)
	}
	startRuntime(n.config.kubeletCommand())
	start(dnsCommand)
	if err := awaitListener(waitCtx, "tcp", kubeletHealthAddress); err != nil {
		return n.state.suspect(ctx, fmt.Errorf("wait for the kubelet: %w", err))
	}
	start(n.config.proxyCommand())
	if err := awaitListener(waitCtx, "tcp", net.JoinHostPort(n.config.address, "53")); err != nil {
		return fmt.Errorf("wait for CoreDNS: %w", err)
	}
	if err := awaitListener(waitCtx, "tcp", proxyHealthAddress); err != nil {
		return fmt.Errorf("wait for kube-proxy: %w", err)
	}
	return nil
}

// superviseRuntime returns the function that starts containerd and the kubelet. When the node stops, both exit before
// the containers get SIGTERM. They would otherwise restart a container, or report an interrupted Job as complete.
func (n *node) superviseRuntime(ctx context.Context, group *errgroup.Group, s supervisor) func(command []string) {
	ctx, cancel := context.WithCancel(ctx)
	var running sync.WaitGroup
	group.Go(func() error {
		defer cancel()
		for _, event := range []chan struct{}{n.started, n.stopping} {
			select {
			case <-event:
			case <-ctx.Done():
				return nil
			}
		}
		cancel()
		running.Wait()
		if err := terminateContainers(); err != nil {
			n.log.Warn("failed to send SIGTERM to the containers", "err", err)
		}
		return nil
	})
	return func(command []string) {
		running.Add(1)
		group.Go(func() error {
			defer running.Done()
			return n.state.suspect(ctx, s.supervise(ctx, command))
		})
	}
}
