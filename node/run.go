package node

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"

	"golang.org/x/sync/errgroup"
	"golang.org/x/sys/unix"

	"muster/consensus"
	"muster/isolate/network/ports"
	"muster/node/api"
	"muster/node/api/agentapi"
	"muster/node/feature"
	"muster/node/peers"
	"muster/offers/registry"
)

// Run runs the node until ctx is canceled or one of its components fails. After rewind.ErrRewound, the caller must
// recover the cluster from this node and create a new Node.
func (n *Node) Run(ctx context.Context) error {
	uids, err := n.cfg.AllowedUIDs()
	if err != nil {
		return err
	}
	apiListener, err := net.Listen("tcp", n.cfg.API)
	if err != nil {
		return fmt.Errorf("the cluster's API: %w", err)
	}
	agentListener, err := net.Listen("tcp", n.cfg.AgentAPI)
	if err != nil {
		return errors.Join(fmt.Errorf("the agent's API: %w", err), apiListener.Close())
	}
	files, err := openFiles()
	if err == nil {
		err = n.registerProtocols()
	}
	if err != nil {
		return errors.Join(err, apiListener.Close(), agentListener.Close())
	}
	masterHandler, agentHandler, socketHandler := n.handlers()
	recoverBackups := n.volumes.Recover()
	// Stop the mesh last, because the other components use it to notify peers that they are shutting down.
	meshCtx, stopMesh := context.WithCancel(context.WithoutCancel(ctx))
	defer stopMesh()
	meshEnded := make(chan error, 1)
	g, ctx := errgroup.WithContext(ctx)
	defer n.audit.Start(ctx)()
	defer n.installer.Close()
	if registry.MayVote(n.mesh.Certificate().Role) {
		g.Go(func() error { return n.watchDemotion(ctx) })
	}
	go func() { meshEnded <- n.mesh.Run(meshCtx) }()
	g.Go(func() error { return n.watchMesh(ctx, meshEnded) })
	g.Go(func() error { return n.runQuorum(ctx) })
	g.Go(func() error { return n.announceLoop(ctx) })
	g.Go(func() error { return n.rewinds.Run(ctx) })
	g.Go(func() error { return n.peers.WatchLeader(ctx) })
	g.Go(func() error { return n.watchHealth(ctx) })
	g.Go(func() error { return n.snapshots.Run(ctx) })
	g.Go(func() error { return n.monitor.Run(ctx) })
	// Open the socket before the agent starts, which mounts it in containers.
	g.Go(agentapi.ListenSocket(ctx, n.cfg.AgentSocket(), socketHandler, files/32, n.log))
	if n.suspended == nil {
		n.startWorkloads(ctx, g)
	}
	g.Go(func() error { return n.webhooks.Run(ctx) })
	g.Go(func() error { return n.failures.Run(ctx) })
	g.Go(func() error { return n.inventory.Run(ctx) })
	g.Go(func() error { return n.history.Run(ctx) })
	g.Go(func() error { recoverBackups(); return nil })
	g.Go(func() error { return n.departure.Run(ctx) })
	g.Go(func() error { return n.departure.WatchRemoval(ctx, n.network.HandleRemoval) })
	g.Go(func() error { return n.runGatewayLink(ctx) })
	g.Go(func() error { return n.views.Run(ctx) })
	g.Go(func() error { return n.names.Run(ctx) })
	g.Go(func() error { return n.machine.Network.Names.Run(ctx) })
	g.Go(func() error { return n.serveMembers(ctx, feature.Tell, peers.HTTPProtocol, peers.MaxHTTPConns) })
	g.Go(func() error { return n.serveAgent(ctx) })
	g.Go(func() error { return n.serveRelayedReads(ctx, masterHandler) })
	g.Go(func() error {
		return n.serveMembers(ctx, feature.Services, peers.ServicesProtocol, peers.MaxServicesConns)
	})
	g.Go(func() error { return n.tls.Run(ctx) })
	localUsers := api.LocalUsers{UIDs: uids, UserOf: ports.User, Caller: n.caller}
	serveClients := func(l net.Listener, h http.Handler, maxConns int) error {
		h = localUsers.Require(n.tls.RequireTLS(api.Compress(h), n.caller))
		return api.Serve(ctx, n.tls.Listener(ctx, l), h, maxConns, n.caller, n.log)
	}
	g.Go(func() error { return serveClients(apiListener, masterHandler, files*5/8) })
	g.Go(func() error { return serveClients(agentListener, agentHandler, files/8) })
	err = g.Wait()
	n.announcing.Wait()
	stopMesh()
	err = errors.Join(err, <-meshEnded)
	if errors.Is(err, ErrLeftCluster) {
		err = errors.Join(err, DeleteIdentity(n.cfg), n.network.RemoveRules())
	}
	if errors.Is(err, ErrNewEpoch) {
		err = errors.Join(err, n.adoptEpoch())
	}
	if errors.Is(err, consensus.ErrDamaged) {
		err = n.moveDamagedLog(err)
	}
	return err
}

// startWorkloads starts the components that act on the tasks of this node. A suspended node does not know its tasks.
func (n *Node) startWorkloads(ctx context.Context, g *errgroup.Group) {
	g.Go(func() error { return n.agent.Run(ctx) })
	g.Go(func() error { return n.network.Run(ctx) })
	if n.machine.Images != nil {
		g.Go(func() error { return n.machine.Images.Run(ctx) })
		g.Go(func() error { return n.images.Run(ctx) })
	}
	if n.machine.CSI != nil {
		g.Go(func() error { n.machine.CSI.Run(ctx); return nil })
	}
	g.Go(func() error { return n.oversubscriber.Run(ctx) })
	g.Go(func() error { return n.usageRecorder.Upload(ctx, n.forwarder, n.mesh.Directory().Size) })
	if n.registers { // an unregistered agent receives no tasks
		g.Go(func() error { return n.agents.Run(ctx, agentEndpoint{n.agent, n}) })
	}
}

// openFiles returns the daemon's limit on open files. HTTP clients may use about three quarters of it. The rest is
// reserved for checkpoints, the Raft log, the mesh and task launches.
func openFiles() (int, error) {
	var limit unix.Rlimit
	if err := unix.Getrlimit(unix.RLIMIT_NOFILE, &limit); err != nil {
		return 0, fmt.Errorf("open file limit: %w", err)
	}
	return int(min(limit.Cur, 1<<20)), nil
}

// watchMesh returns an error if the mesh stops before ctx is done. The error stops the node.
func (n *Node) watchMesh(ctx context.Context, ended chan error) error {
	select {
	case <-ctx.Done():
		return nil
	case err := <-ended:
		ended <- nil
		return errors.Join(errors.New("the mesh network stopped"), err)
	}
}
