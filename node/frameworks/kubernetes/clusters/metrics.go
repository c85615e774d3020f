package clusters

import (
	"context"
	"net/netip"
	"sync/atomic"
	"time"

	"muster/isolate/lib/backoff"
	"muster/node/frameworks/kubernetes/controlplane"
	"muster/node/frameworks/kubernetes/extenderlink"
	"muster/node/frameworks/kubernetes/kubeapi"
	"muster/node/frameworks/kubernetes/metricsapi"
)

const registerInterval = 30 * time.Second

// metricsLinks tracks the connections over which the leader serves the metrics API.
type metricsLinks struct {
	count     atomic.Int32
	connected chan struct{}
	failure   lastError // of the registration
}

// serveMetrics serves one instance of the API server. One with a node image of an earlier release never accepts.
func (c *cluster) serveMetrics(ctx context.Context, instance netip.Addr) {
	retry := backoff.Backoff{Min: busyInterval, Max: idleInterval}
	for {
		if conn, err := c.dialTLS(ctx, netip.AddrPortFrom(instance, extenderlink.Port), extenderlink.ServerName); err != nil {
			c.Log.Debug("failed to connect to the metrics proxy", "err", err)
		} else {
			c.metrics.count.Add(1)
			backoff.Wake(c.metrics.connected)
			extenderlink.Serve(ctx, conn, c.controller.Metrics())
			c.metrics.count.Add(-1)
			retry.Reset()
		}
		if !backoff.Sleep(ctx, retry.Next()) {
			return
		}
	}
}

// registerMetrics keeps the metrics API registered for as long as the API servers can serve it.
func (c *cluster) registerMetrics(ctx context.Context) {
	api := kubeapi.Client{URL: c.definition().APIServer(), Transport: c.apiServer}
	for interval := registerInterval; ; {
		select {
		case <-ctx.Done():
			return
		case <-c.metrics.connected:
		case <-time.After(interval):
		}
		network, _ := c.Network()
		var err error
		switch s := network.Services[controlplane.API.Host(c.definition())]; {
		case s == nil:
		case c.metrics.count.Load() > 0:
			err = metricsapi.Register(ctx, api, s.VIP)
		default:
			err = metricsapi.UnregisterIfUnavailable(ctx, api)
		}
		c.metrics.failure.set(err)
		if interval = registerInterval; err != nil {
			interval = retryDelay
		}
	}
}
