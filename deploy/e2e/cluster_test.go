package e2e

import (
	"cmp"
	"context"
	"encoding/json"
	"os"
	"testing"
	"time"

	"muster/deploy/e2e/cluster"
	"muster/isolate/isolatetest"
	"muster/node/client"
)

const (
	binary      = "../../bin/muster"
	clients     = "../../bin/clients"
	testTimeout = cluster.Timeout
)

// testCluster wraps a cluster and turns its errors into test failures.
type testCluster struct {
	*cluster.Cluster
	t     *testing.T
	nodes []*daemon
}

// daemon is one node of a testCluster.
type daemon struct {
	*cluster.Daemon
	t *testing.T
}

// newCluster starts n nodes and waits for them to settle. They are stopped when the test ends.
func newCluster(t *testing.T, n int) *testCluster {
	t.Helper()
	return clusterOf(t, cluster.Config{Nodes: n})
}

// clusterOf is like newCluster with a custom configuration.
func clusterOf(t *testing.T, cfg cluster.Config) *testCluster {
	t.Helper()
	isolatetest.NeedRoot(t)
	if _, err := os.Stat(binary); err != nil {
		t.Fatalf("the binary is missing: run make build (%v)", err)
	}
	cfg.Muster, cfg.Dir = cmp.Or(cfg.Muster, binary), cmp.Or(cfg.Dir, t.TempDir())
	started, err := cluster.Start(t.Context(), cfg)
	if err != nil {
		t.Fatal(err)
	}
	c := &testCluster{Cluster: started, t: t}
	for _, d := range c.Daemons {
		c.nodes = append(c.nodes, &daemon{Daemon: d, t: t})
	}
	t.Cleanup(c.stop)
	return c
}

func (c *testCluster) stop() {
	if err := c.Stop(); err != nil {
		c.t.Error(err)
	}
	if !c.t.Failed() {
		return
	}
	for _, d := range c.nodes {
		c.t.Logf("log of %s:\n%s", d.Name, d.LogTail(6000))
	}
}

// settled waits until all running daemons agree on a leader and their agents are registered with it.
func (c *testCluster) settled() *daemon {
	c.t.Helper()
	return c.node(c.WaitUntilStable(c.t.Context()))
}

// other returns any running daemon other than the given daemon.
func (c *testCluster) other(d *daemon) *daemon {
	c.t.Helper()
	return c.node(c.Other(d.Daemon))
}

func (c *testCluster) node(found *cluster.Daemon, err error) *daemon {
	c.t.Helper()
	if err != nil {
		c.t.Fatal(err)
	}
	for _, d := range c.nodes {
		if d.Daemon == found {
			return d
		}
	}
	c.t.Fatalf("%s is not a node of this test", found.Name)
	return nil
}

// start restarts a stopped daemon.
func (d *daemon) start() {
	d.t.Helper()
	if err := d.Start(); err != nil {
		d.t.Fatal(err)
	}
}

// muster runs a muster command that must succeed, and returns its output.
func (d *daemon) muster(args ...string) []byte {
	d.t.Helper()
	return output(d.t, args...)
}

// command runs a muster command. A returned error includes its standard error.
func command(args ...string) ([]byte, error) {
	return cluster.Run(context.Background(), binary, args...)
}

func parse(t *testing.T, text []byte, into any) {
	t.Helper()
	if err := json.Unmarshal(text, into); err != nil {
		t.Fatalf("%v in %s", err, text)
	}
}

// await polls the function ok until it returns true.
func await(t *testing.T, what string, ok func() bool) {
	t.Helper()
	awaitFor(t, testTimeout, what, ok)
}

func awaitFor(t *testing.T, most time.Duration, what string, ok func() bool) {
	t.Helper()
	if err := cluster.AwaitFor(t.Context(), most, what, ok); err != nil {
		t.Fatal(err)
	}
}

// at returns an API client for the given address. The client uses the same credentials as the CLI.
func (d *daemon) at(address string, format client.Format) *client.Client {
	d.t.Helper()
	cfg := client.Config{Address: address, Format: format, Principal: os.Getenv("MUSTER_PRINCIPAL"), Secret: os.Getenv("MUSTER_SECRET")}
	if cfg.Principal == "" {
		cfg.Token = d.Token
	}
	c, err := client.New(cfg)
	if d.Host != nil { // the daemon's addresses are reachable only from its own host
		c, err = d.Client(cfg)
	}
	if err != nil {
		d.t.Fatal(err)
	}
	d.t.Cleanup(c.Close)
	return c
}
