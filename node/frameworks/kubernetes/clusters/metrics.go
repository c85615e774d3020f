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
	dialError lastError
	failure   lastError // of the registration
}

// warnings explains why a deployed cluster has no metrics API.
func (m *metricsLinks) warnings() (warnings []string) {
	if failure := m.dialError.String(); failure != "" && m.count.Load() == 0 {
		warnings = append(warnings, "the leader cannot serve the metrics API: "+failure+
			"; if that lasts, rebuild the node image with `muster kubernetes upgrade --version VERSION`")
	}
	if failure := m.failure.String(); failure != "" {
		warnings = append(warnings, "the leader cannot register the metrics API: "+failure)
	}
	return warnings
}

// serveMetrics serves one instance of the API server.
func (c *cluster) serveMetrics(ctx context.Context, instance netip.Addr) {
	retry := backoff.Backoff{Min: busyInterval, Max: idleInterval}
	for {
		conn, err := c.dialTLS(ctx, netip.AddrPortFrom(instance, extenderlink.Port), extenderlink.ServerName)
		c.metrics.dialError.set(err)
		if err == nil {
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
