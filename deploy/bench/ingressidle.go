package main

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net/http"
	"time"

	"muster/deploy/testbed"
)

const (
	idleConnections = 10_000
	// idleConnectionInterval spaces out the new connections, so that the result does not depend on the machine's speed.
	idleConnectionInterval = time.Millisecond
	idleConnectionSettle   = 2 * time.Second
)

// idleClient is a kind of client that keeps its connection to the ingress open after one request.
type idleClient struct {
	scheme string
	port   int
	http2  bool
}

var (
	idleHTTP1 = idleClient{scheme: "http", port: ingressPort}
	idleTLS   = idleClient{scheme: "https", port: ingressTLSPort}
	idleHTTP2 = idleClient{scheme: "https", port: ingressTLSPort, http2: true}
)

// memory measures the growth of a new proxy's resident memory per idle connection. That includes garbage, because
// nothing forces a collection.
func (c idleClient) memory(ctx context.Context, m *machine) (o outcome, err error) {
	if err := needPrograms("nginx"); err != nil {
		return o, err
	}
	err = withIngress(ctx, m, func(d *testbed.Machine) error {
		if err := awaitProxy(ctx, fmt.Sprintf("http://127.0.0.1:%d/", ingressPort)); err != nil {
			return err
		}
		before, err := ingressMemory(ctx, d)
		if err != nil {
			return err
		}
		after, err := c.memoryWithConnections(ctx, d)
		if err != nil {
			return err
		}
		o.samples = []float64{1000 * (after - before) / idleConnections}
		o.note("the proxy grew from %s to %s with %d connections", quantity(before, "MB"), quantity(after, "MB"),
			idleConnections)
		return nil
	})
	return o, err
}

func (c idleClient) memoryWithConnections(ctx context.Context, d *testbed.Machine) (float64, error) {
	transport := &http.Transport{
		Protocols: &http.Protocols{}, TLSClientConfig: &tls.Config{ServerName: ingressHost, InsecureSkipVerify: true},
	}
	transport.Protocols.SetHTTP1(!c.http2)
	transport.Protocols.SetHTTP2(c.http2)
	pace := time.NewTicker(idleConnectionInterval)
	defer pace.Stop()
	var conns []*http.ClientConn
	for range idleConnections {
		<-pace.C
		conn, err := transport.NewClientConn(ctx, c.scheme, fmt.Sprintf("127.0.0.1:%d", c.port))
		if err != nil {
			return 0, err
		}
		defer conn.Close()
		if err := c.request(ctx, conn); err != nil {
			return 0, err
		}
		conns = append(conns, conn)
	}
	if err := testbed.Pause(ctx, idleConnectionSettle); err != nil {
		return 0, err
	}
	memory, err := ingressMemory(ctx, d)
	if err != nil {
		return 0, err
	}

	for _, conn := range conns {
		if err := c.request(ctx, conn); err != nil {
			return 0, fmt.Errorf("reuse an idle connection: %w", err)
		}
	}
	return memory, nil
}

func (c idleClient) request(ctx context.Context, conn *http.ClientConn) error {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, c.scheme+"://"+ingressHost, nil)
	if err != nil {
		return err
	}
	response, err := conn.RoundTrip(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		return fmt.Errorf("the ingress responded with %s", response.Status)
	}
	_, err = io.Copy(io.Discard, response.Body)
	return err
}

// ingressMemory returns the resident memory of a node's ingress proxy in MB.
func ingressMemory(ctx context.Context, d *testbed.Machine) (float64, error) {
	var network struct {
		Ingress struct{ Process struct{ PID int } }
	}
	if err := d.GetJSON(ctx, "/muster/v1/network", &network); err != nil {
		return 0, err
	}
	if network.Ingress.Process.PID == 0 {
		return 0, errors.New("the ingress proxy is not running")
	}
	return statusMB(fmt.Sprintf("/proc/%d/status", network.Ingress.Process.PID), "VmRSS")
}
