package sim

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"path/filepath"
	"slices"
	"strconv"
	"sync"
	"time"

	"muster/p2p"
	"muster/p2p/directory"
	"muster/p2p/host"
	"muster/p2p/identity"
)

// Meshes is a workload that runs the real peer-to-peer layer of many nodes in one process, over local TCP. Both ends of
// each connection are in this process, so a connection costs twice as much as on a real node.
type Meshes struct {
	Nodes        int
	IdleDuration time.Duration // length of the idle measurement [20s]
	Dir          string        // directory for the nodes' identities
}

// meshesAtOnce is the number of nodes that start in one batch. The next batch starts when all running nodes know the
// leader.
const meshesAtOnce = 4

// MeshesReport holds the results of a run.
type MeshesReport struct {
	All          time.Duration  // time from the first node's start until every node knows all others and the leader
	Last         time.Duration  // time from the last node's start until every node knows all others
	Propagation  time.Duration  // time for a change to one node's record to reach every node
	Sent         []host.Traffic // traffic of all nodes during the idle period
	IdleDuration time.Duration  // length of the idle period
}

// Run runs the workload. It calls the function rest twice, at the start and at the end of the idle period.
func (w Meshes) Run(ctx context.Context, rest func()) (report MeshesReport, err error) {
	c, err := w.prepare()
	if err != nil {
		return report, err
	}
	all := c.all
	ctx, stop := context.WithCancelCause(ctx)
	var running sync.WaitGroup
	defer running.Wait()
	defer stop(nil)
	begin := time.Now()
	last := begin
	if err := startAll(ctx, stop, &running, c, func(i int) (err error) {
		if i%meshesAtOnce == 0 { // larger batches would time out, because all nodes share one process
			err = everyone(ctx, all[:i+1], func(d *directory.Directory) bool { _, led := d.Leadership(); return led })
		}
		last = time.Now()
		return err
	}); err != nil {
		return report, err
	}
	readAll(ctx, all)
	if err := everyone(ctx, all, func(d *directory.Directory) bool {
		_, led := d.Leadership()
		return led && len(d.Nodes()) == len(all)
	}); err != nil {
		return report, err
	}
	report.All, report.Last = time.Since(begin), time.Since(last)
	if report.Propagation, err = spread(ctx, all); err != nil {
		return report, err
	}
	if err := pause(ctx, 3*time.Second); err != nil {
		return report, err
	}
	before := sentBy(all)
	begin = time.Now()
	rest()
	err = pause(ctx, cmp.Or(w.IdleDuration, 20*time.Second))
	rest()
	report.IdleDuration, report.Sent = time.Since(begin), since(sentBy(all), before)
	return report, err
}

func (w Meshes) prepare() (cluster, error) {
	return found(w.Nodes, w.Dir, func(i int) (cfg p2p.Config, err error) {
		address := "127.0.0.1:0"
		if i < knownNodes {
			address, err = freePort()
		}
		return p2p.Config{Listen: []string{address},
			AliveTimeout: 10 * time.Second, NegotiationTimeout: 10 * time.Second}, err // long timeouts, because all nodes share one process
	})
}

// knownNodes is the number of bootstrap nodes, whose addresses all nodes know.
const knownNodes = 4

// cluster holds the nodes' meshes and the CA that signs the leader's proof of leadership.
type cluster struct {
	all       []*p2p.Mesh
	authority identity.CA
}

// found creates the identities and meshes of a new cluster's nodes.
func found(nodes int, in string, config func(i int) (p2p.Config, error)) (c cluster, err error) {
	var f *identity.InitResult
	var known []string
	for i := range nodes {
		dir, name := filepath.Join(in, strconv.Itoa(i)), fmt.Sprint("node-", i)
		if i == 0 {
			f, err = identity.Init(dir, identity.InitConfig{Cluster: "simulated", Name: name})
		} else {
			err = enlist(f, dir, name)
		}
		if err != nil {
			return c, err
		}
		cfg, err := config(i)
		if err != nil {
			return c, err
		}
		cfg.Dir, cfg.Bootstrap, cfg.Reachability, cfg.NoMDNS, cfg.NoQUIC = dir, slices.Clone(known), "public", true, true
		if i < knownNodes {
			known = append(known, cfg.Listen[0])
		}
		m, err := p2p.New(cfg)
		if err != nil {
			return c, err
		}
		c.all = append(c.all, m)
	}
	c.authority = identity.CA{CACertificate: f.CACertificate, CAKey: f.CAKey}
	return c, nil
}

// startAll starts the mesh of every node, and makes the first node the leader. It calls next after starting each other
// node.
func startAll(ctx context.Context, stop context.CancelCauseFunc, running *sync.WaitGroup, c cluster, next func(i int) error) (err error) {
	for i, m := range c.all {
		running.Go(func() {
			if err := m.Run(ctx); err != nil {
				stop(fmt.Errorf("%s: %w", m.ID(), err))
			}
		})
		if i == 0 {
			err = c.lead(ctx)
		} else {
			err = next(i)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// enlist makes a node a member by signing its certificate directly.
func enlist(f *identity.InitResult, dir, name string) error {
	peer, err := identity.Prepare(dir)
	if err != nil {
		return err
	}
	certificate, err := identity.SignCertificate(f.CACertificate, f.CAKey, peer, name, "", 0)
	if err != nil {
		return err
	}
	return identity.Install(dir, identity.Membership{CACertificate: f.CACertificate, Certificate: certificate})
}

// lead announces the first node as the leader, with up to three voters.
func (c cluster) lead(ctx context.Context) error {
	l := directory.Leadership{Term: 1}
	for _, m := range c.all[:min(3, len(c.all))] {
		l.Voters = append(l.Voters, m.ID())
	}
	select {
	case <-c.all[0].Ready():
		return c.announce(c.all[0], l)
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

func (c cluster) announce(leader *p2p.Mesh, l directory.Leadership) (err error) {
	l.Leader = leader.ID()
	if l.Warrant, err = c.authority.SignLeaderProof(l.Epoch, l.Term, l.Leader); err != nil {
		return err
	}
	return leader.AnnounceLeadership(l)
}

// spread changes the last node's record and returns the time until every node has it.
func spread(ctx context.Context, all []*p2p.Mesh) (time.Duration, error) {
	last := all[len(all)-1]
	begin := time.Now()
	if err := last.Publish(directory.Record{Version: "changed"}); err != nil {
		return 0, err
	}
	err := everyone(ctx, all, func(d *directory.Directory) bool {
		n, ok := d.Node(last.ID())
		return ok && n.Version == "changed"
	})
	return time.Since(begin), err
}

// readAll registers a reader on every node, which makes the node cache the full node directory for a minute.
func readAll(ctx context.Context, all []*p2p.Mesh) {
	var readers sync.WaitGroup
	for _, m := range all {
		readers.Go(func() { m.AwaitDirectory(ctx) })
	}
	readers.Wait()
}

// everyone waits until the function holds returns true for the node directory of every node.
func everyone(ctx context.Context, all []*p2p.Mesh, holds func(*directory.Directory) bool) error {
	for i, m := range all {
		for {
			changed := m.Directory().Changed()
			if holds(m.Directory()) {
				break
			}
			select {
			case <-changed:
			case <-ctx.Done():
				return errors.Join(context.Cause(ctx), fmt.Errorf("node %d has discovered only %d of %d nodes",
					i, len(m.Directory().Nodes()), len(all)))
			}
			if err := pause(ctx, 5*time.Millisecond); err != nil { // coalesce bursts of changes
				return err
			}
		}
	}
	return nil
}

func sentBy(all []*p2p.Mesh) (sum []host.Traffic) {
	at := map[string]int{}
	for _, m := range all {
		for _, t := range m.Traffic() {
			i, ok := at[t.Protocol]
			if !ok {
				i = len(sum)
				at[t.Protocol], sum = i, append(sum, host.Traffic{Protocol: t.Protocol})
			}
			sum[i].Sent += t.Sent
			sum[i].SentMessages += t.SentMessages
			sum[i].Received += t.Received
		}
	}
	return sum
}

// since returns the traffic between two samples, by subtracting the earlier counters from the current counters.
func since(now, before []host.Traffic) []host.Traffic {
	// There are few protocols, so a linear search is enough. A protocol that is missing from before is new.
	for i := range now {
		for _, b := range before {
			if b.Protocol == now[i].Protocol {
				now[i].Sent -= b.Sent
				now[i].SentMessages -= b.SentMessages
				now[i].Received -= b.Received
			}
		}
	}
	return now
}

func pause(ctx context.Context, d time.Duration) error {
	select {
	case <-time.After(d):
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// freePort returns a loopback address that is currently unused.
func freePort() (string, error) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return "", err
	}
	return l.Addr().String(), l.Close()
}
