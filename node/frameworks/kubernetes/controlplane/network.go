package controlplane

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"time"

	"golang.org/x/time/rate"

	"muster/node/frameworks/kubernetes/pki"
)

const (
	pollInterval   = 200 * time.Millisecond
	dialTimeout    = 2 * time.Second
	requestTimeout = 15 * time.Second
)

func containerAddress() (string, error) {
	addresses, err := net.InterfaceAddrs()
	if err != nil {
		return "", err
	}
	for _, a := range addresses {
		if n, ok := a.(*net.IPNet); ok && n.IP.To4() != nil && n.IP.IsGlobalUnicast() {
			return n.IP.String(), nil
		}
	}
	return "", errors.New("the container has no IPv4 address")
}

// waitFor calls try until it succeeds. All components start concurrently, and polling for a dependency is faster than
// the exponential backoff of their programs.
func (i *instance) waitFor(ctx context.Context, dependency string, try func() error) error {
	logging := rate.Sometimes{Interval: 10 * time.Second}
	for {
		err := try()
		if err == nil {
			return nil
		}
		logging.Do(func() { i.Log.Info("waiting for a dependency", "name", dependency, "err", err) })
		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-time.After(pollInterval):
		}
	}
}

// waitForURL waits until a server with a certificate of the issuer responds with 200.
func (i *instance) waitForURL(ctx context.Context, issuer Secret, url string) error {
	client, err := i.newClient(issuer)
	if err != nil {
		return err
	}
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return err
	}
	return i.waitFor(ctx, url, func() error {
		response, err := client.Do(request)
		if err != nil {
			return err
		}
		defer response.Body.Close()
		if response.StatusCode != http.StatusOK {
			return fmt.Errorf("status %s", response.Status)
		}
		return nil
	})
}

// virtualIP waits until the name of a component resolves, and returns its address.
func (i *instance) virtualIP(ctx context.Context, k Component) (ip string, err error) {
	err = i.waitFor(ctx, k.Host(i.Cluster), func() error {
		found, err := net.DefaultResolver.LookupHost(ctx, k.Host(i.Cluster)+".")
		if err == nil {
			ip = found[0]
		}
		return err
	})
	return ip, err
}

func (i *instance) newClient(issuer Secret, groups ...string) (*http.Client, error) {
	ca, err := i.files.loadCA(issuer)
	if err != nil {
		return nil, err
	}
	config, err := ca.TLSConfig(pki.Identity{User: "muster-control-plane", Groups: groups})
	if err != nil {
		return nil, err
	}
	return &http.Client{Timeout: requestTimeout, Transport: &http.Transport{
		TLSClientConfig: config, DisableKeepAlives: true, DialContext: (&net.Dialer{Timeout: dialTimeout}).DialContext,
	}}, nil
}
