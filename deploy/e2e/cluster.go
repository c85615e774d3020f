package e2e

import (
	"cmp"
	"os"
	"path/filepath"
	"testing"

	"muster/deploy/testbed"
	"muster/isolate/isolatetest"
	"muster/node/client"
)

// Cluster wraps a cluster and turns its errors into test failures.
type Cluster struct {
	*testbed.Cluster
	t     *testing.T
	Nodes []*Node
}

// StartCluster starts a secured cluster of n nodes and waits for it to settle. It is stopped when the test ends.
func StartCluster(t *testing.T, n int) *Cluster {
	t.Helper()
	return StartClusterWith(t, testbed.Config{Nodes: n})
}

// StartClusterWith is like StartCluster with a custom configuration.
func StartClusterWith(t *testing.T, cfg testbed.Config) *Cluster {
	t.Helper()
	cfg.Secured = true
	return startCluster(t, cfg)
}

// StartUnsecuredCluster is for tests of clusters that are not secured: anonymous access, credentials files and conversion.
func StartUnsecuredCluster(t *testing.T, cfg testbed.Config) *Cluster {
	t.Helper()
	cfg.Secured = false
	return startCluster(t, cfg)
}

// StartFunc is StartClusterWith or StartUnsecuredCluster.
type StartFunc func(*testing.T, testbed.Config) *Cluster

func startCluster(t *testing.T, cfg testbed.Config) *Cluster {
	t.Helper()
	isolatetest.NeedRoot(t)
	if _, err := os.Stat(Binary); err != nil {
		t.Fatalf("the binary is missing: run make build (%v)", err)
	}
	cfg.Muster, cfg.Dir = cmp.Or(cfg.Muster, Binary), cmp.Or(cfg.Dir, t.TempDir())
	started, err := testbed.Start(t.Context(), cfg)
	if err != nil {
		t.Fatal(err)
	}
	c := &Cluster{Cluster: started, t: t}
	for _, d := range c.Machines {
		c.Nodes = append(c.Nodes, &Node{Machine: d, T: t})
	}
	t.Cleanup(c.cleanUp)
	return c
}

func (c *Cluster) cleanUp() {
	if err := c.Stop(); err != nil {
		c.t.Error(err)
	}
	if !c.t.Failed() {
		return
	}
	for _, d := range c.Nodes {
		c.t.Logf("log of %s:\n%s", d.Name, d.LogTail(6000))
	}
}

// AwaitLeader waits until all running daemons agree on a leader and their agents are registered with it.
func (c *Cluster) AwaitLeader() *Node {
	c.t.Helper()
	return c.Node(c.WaitUntilStable(c.t.Context()))
}

// OtherNode returns any running daemon other than the given daemon.
func (c *Cluster) OtherNode(d *Node) *Node {
	c.t.Helper()
	return c.Node(c.Other(d.Machine))
}

// Node takes the results of a testbed method, and returns the node of that machine.
func (c *Cluster) Node(found *testbed.Machine, err error) *Node {
	c.t.Helper()
	if err != nil {
		c.t.Fatal(err)
	}
	for _, d := range c.Nodes {
		if d.Machine == found {
			return d
		}
	}
	c.t.Fatalf("%s is not a node of this test", found.Name)
	return nil
}

// TLSClient returns a client of the secured cluster's admin, once the daemon has a valid certificate.
func (c *Cluster) TLSClient(d *Node) *client.Client {
	c.t.Helper()
	api, err := client.New(client.Config{Address: d.API(), CAText: []byte(c.CA), Token: c.AdminToken})
	if err != nil {
		c.t.Fatal(err)
	}
	c.t.Cleanup(api.Close)
	Await(c.t, "TLS at "+d.Name, func() bool { return api.GetJSON(c.t.Context(), "/muster/v1/whoami", new(any)) == nil })
	return api
}

// CAFile returns the path of a file with the certificate of the APIs' CA.
func (c *Cluster) CAFile() string {
	file := filepath.Join(c.t.TempDir(), "ca.pem")
	NoError(c.t, os.WriteFile(file, []byte(c.CA), 0o644))
	return file
}
