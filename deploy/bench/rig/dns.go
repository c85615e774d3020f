package main

import (
	"context"
	"fmt"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/miekg/dns"
	"golang.org/x/sync/errgroup"

	"muster/deploy/testbed"
	"muster/node/netmap"
)

const (
	concurrentResolvers = 250
	resolverTimeout     = 5 * time.Second // the default of glibc and musl
)

// resolveNames starts a database, and queries each worker's DNS server for its name and for the leader's.
func (r *rig) resolveNames(ctx context.Context) error {
	if err := r.createService(ctx, newService("db", 3, "hostname", "GROUP_BY"), 3); err != nil {
		return err
	}
	if err := r.awaitTasks(ctx); err != nil {
		return err
	}
	leader, _, err := r.leader(ctx)
	if err != nil {
		return err
	}
	var retries atomic.Int64
	var firstFailure sync.Once
	defer func() { r.record("retries", float64(retries.Load()), "") }()
	return r.timed(ctx, func() error { return nil }, func(ctx context.Context) error {
		g, ctx := errgroup.WithContext(ctx)
		g.SetLimit(concurrentResolvers)
		for i := range r.opts.nodes {
			g.Go(func() error {
				for ; ; retries.Add(1) {
					err := resolve(ctx, i, netmap.ServiceName(group+"/db"), "")
					if err == nil {
						err = resolve(ctx, i, "leader.mesos", leader.IP)
					}
					if err == nil || testbed.Pause(ctx, time.Second) != nil {
						return err
					}
					firstFailure.Do(func() { fmt.Fprintln(os.Stderr, "dns: retrying:", err) })
				}
			})
		}
		return g.Wait()
	})
}

// resolve returns an error unless a worker resolves a name to the address want, or to any address if want is "".
func resolve(ctx context.Context, worker int, name, want string) error {
	c, query := dns.Client{Timeout: resolverTimeout}, new(dns.Msg).SetQuestion(dns.Fqdn(name), dns.TypeA)
	response, _, err := c.ExchangeContext(ctx, query, workerIP(worker)+":53")
	if err != nil {
		return fmt.Errorf("resolve %s on %s: %w", name, workerName(worker), err)
	}
	if !slices.ContainsFunc(response.Answer, func(rr dns.RR) bool {
		a, ok := rr.(*dns.A)
		return ok && (want == "" || a.A.String() == want)
	}) {
		return fmt.Errorf("resolve %s on %s: unexpected response:\n%v", name, workerName(worker), response)
	}
	return nil
}
