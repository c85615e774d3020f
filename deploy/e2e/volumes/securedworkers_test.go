package volumes

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"muster/deploy/e2e"
	"muster/deploy/testbed"
)

// workerService logs its secret, its config and the identity of its volume at each start. It exits on request.
const workerService = `
id: /%[1]s
cmd: |
  test -f /data/id || cat /proc/sys/kernel/random/uuid > /data/id
  echo $PASSWORD-$(cat /site)-$(cat /data/id) >> /shared/%[1]s
  trap exit TERM
  while [ ! -s /shared/%[1]s.exit ]; do sleep 0.1; done
  : > /shared/%[1]s.exit; exit 1
cpus: 0.1
mem: 32
constraints: [[hostname, LIKE, "%[3]s"]]
env: {PASSWORD: {secret: password}}
secrets: {password: {source: /password}}
configs: {site: {source: /site}}
backup: {schedule: "0 0 29 2 *", to: %[2]s}
container:
  docker: {image: box}
  volumes:
  - {containerPath: data, mode: RW, persistent: {size: 16}}
  - {containerPath: /data, mode: RW, hostPath: data}
  - {containerPath: /shared, mode: RW, hostPath: %[2]s}
  - {containerPath: /site, config: site}
`

// workerCluster has one voter and two workers, and everything that a workerService uses.
type workerCluster struct {
	*ledger
	voter, a, b *e2e.Node
}

func newWorkerCluster(t *testing.T, start e2e.StartFunc) *workerCluster {
	l := &ledger{t: t, shared: t.TempDir()}
	l.Cluster = start(t, testbed.Config{Nodes: 3, Voters: 1, Workers: 2, Args: []string{
		"--host-path-volumes", l.shared, "--cluster-network", "off", "--docker-registry", t.TempDir(),
	}})
	c := &workerCluster{l, l.Nodes[0], l.Nodes[1], l.Nodes[2]}
	c.voter.AsAdmin("secret", "set", "/password", "--from-file", l.file("hunter2"))
	c.voter.AsAdmin("config", "set", "/site", "--from-file", l.file("oslo"))
	return c
}

// deploy runs a workerService on one of the hosts that a regular expression matches.
func (c *workerCluster) deploy(service, hosts string) {
	c.t.Helper()
	c.voter.AsAdmin("service", "run", c.file(fmt.Sprintf(workerService, service, c.shared, hosts)))
}

// expectProven checks that the leader has ignored nothing since its daemon started.
func (c *workerCluster) expectProven() {
	c.t.Helper()
	var metrics map[string]float64
	e2e.NoError(c.t, c.AwaitLeader().GetJSON(c.t.Context(), "/metrics/snapshot", &metrics))
	if n := metrics["master/rejected_agent_claims"]; n > 0 {
		c.t.Fatalf("the leader has rejected %g claims:\n%s", n, c.voter.AsAdmin("node", "list", "-o", "wide"))
	}
}

func (c *workerCluster) restartDaemons() {
	for _, d := range c.Nodes {
		d.Kill()
	}
	for _, d := range c.Nodes {
		d.MustStart()
	}
}

func TestSecuredWorkersUseSecretsImagesAndVolumes_Long(t *testing.T) {
	t.Parallel()
	c := newWorkerCluster(t, e2e.StartClusterWith)
	c.a.AsAdmin("image", "push", e2e.ComposeImage(t))
	c.voter.AsAdmin("node", "deactivate", c.a.Name)
	c.deploy("db", c.a.IP+"|"+c.b.IP)
	e2e.ExpectStart(t, c.shared, "db", 1, true)
	if got, err := os.ReadFile(filepath.Join(c.shared, "db")); !strings.HasPrefix(string(got), "hunter2-oslo-") {
		t.Fatalf("the task has logged %q, %v; want its secret and its config", got, err)
	}

	archive := filepath.Join(t.TempDir(), "box.tar")
	if _, err := c.a.TryAs("", "image", "save", "box", archive); err == nil {
		t.Error("a worker's root has saved an image that only another node runs")
	}
	c.a.AsAdmin("image", "save", "box", archive)

	c.voter.AsAdmin("node", "reactivate", c.a.Name)
	c.voter.AsAdmin("service", "move", "db", "--to", c.a.Name)
	e2e.ExpectStart(t, c.shared, "db", 2, true)
	volumes := c.voter.AsAdmin("service", "volumes", "db", "-o", "json")
	c.voter.AsAdmin("volume", "rm", e2e.OnlyCopy(t, []byte(volumes), "retained"))
	c.b.AsAdmin("volume", "backup", "db")
	c.b.AsAdmin("volume", "restore", "db")
	e2e.ExpectStart(t, c.shared, "db", 3, true)

	c.restartDaemons()
	c.expectProven()
	c.voter.AsAdmin("task", "exec", "db", "--", "cat", "/data/id")
	e2e.ExpectStart(t, c.shared, "db", 3, true)
}
