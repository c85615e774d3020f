package controlplane

import (
	"context"
	"crypto/tls"
	"fmt"
	"net"
	"net/http"

	"muster/node/frameworks/kubernetes/extenderlink"
	"muster/node/frameworks/kubernetes/metricsapi"
	"muster/node/frameworks/kubernetes/pki"
)

// startExtenderProxy returns the loopback address at which kube-scheduler reaches the extender.
func (i *instance) startExtenderProxy(ctx context.Context) (net.Addr, error) {
	scheduler, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return nil, err
	}
	return scheduler.Addr(), i.startProxy(ctx, scheduler, func(leader http.Handler) http.Handler { return leader })
}

// startMetricsProxy serves the metrics API to the API servers, which alone have certificates of the front proxy's CA.
func (i *instance) startMetricsProxy(ctx context.Context) error {
	ca, err := i.files.loadCA(frontProxyCA)
	if err != nil {
		return err
	}
	config, err := ca.TLSConfig(pki.Identity{User: "muster-metrics", Hosts: []string{i.address}})
	if err != nil {
		return err
	}
	clients, err := tls.Listen("tcp", net.JoinHostPort(i.address, fmt.Sprint(metricsapi.Port)), config)
	if err != nil {
		return err
	}
	return i.startProxy(ctx, clients, metricsapi.Frontend)
}

// startProxy serves clients with a handler that can forward requests to the leader. It closes the listener.
func (i *instance) startProxy(
	ctx context.Context, clients net.Listener, newHandler func(leader http.Handler) http.Handler,
) (err error) {
	defer func() {
		if err != nil {
			clients.Close()
		}
	}()
	ca, err := i.files.loadCA(ClusterCA)
	if err != nil {
		return err
	}
	proxy, err := extenderlink.NewProxy(ca, i.Log)
	if err != nil {
		return err
	}
	leaders, err := net.Listen("tcp", net.JoinHostPort(i.address, fmt.Sprint(extenderlink.Port)))
	if err != nil {
		return err
	}
	i.background.Go(func() error { return proxy.Run(ctx, leaders, clients, newHandler(proxy.Handler())) })
	return nil
}
