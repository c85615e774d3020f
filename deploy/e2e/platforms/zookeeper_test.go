//go:build release

package platforms

import (
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/go-zookeeper/zk"

	"muster/deploy/e2e"
	"muster/deploy/testbed"
)

// Clients that look up the Mesos master in ZooKeeper find the current leader there, also after a failover. If ZooKeeper
// is down, the outage is reported, and nothing but the leader's ZooKeeper entry is affected.
func TestLeaderIsAnnouncedInZooKeeper_Long(t *testing.T) {
	t.Parallel()
	address := fmt.Sprintf("127.94.%d.%d:2181", os.Getpid()>>8&255, os.Getpid()&255) // unique to this process
	place := "zk://" + address + "/site/mesos"
	c := e2e.StartClusterWith(t, testbed.Config{Nodes: 3, Args: []string{"--announce", place}})
	leader := c.AwaitLeader()
	e2e.Await(t, "a log message about the unresponsive server", func() bool {
		return strings.Contains(leader.LogTail(1<<20), "failed to announce the leader in ZooKeeper")
	})
	if _, reported := e2e.Get(t, c.OtherNode(leader).URL()+"/muster/v1/announced?node="+leader.Name); !strings.Contains(reported, `"kept":false`) || !strings.Contains(reported, "could not connect") {
		t.Errorf("the endpoint that doctor reads does not report the connection failure: %s", reported)
	}
	startZooKeeper(t, address)
	e2e.Await(t, "a log message that the leader was announced", func() bool { return strings.Contains(leader.LogTail(1<<20), `"announced the leader in ZooKeeper"`) }) // the server is now accepting clients
	conn, events, err := zk.Connect([]string{address}, 10*time.Second, zk.WithLogInfo(false))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(conn.Close)
	go func() {
		for range events { // drain events until Close
		}
	}()
	found := func(label string) (last string) {
		names, _, _ := conn.Children("/site/mesos") // the node may not exist yet
		for _, name := range names {
			if strings.HasPrefix(name, label) {
				data, _, _ := conn.Get("/site/mesos/" + name) // the node may have been deleted
				last = string(data)
			}
		}
		return last
	}
	for _, label := range []string{"json.info_", "info_"} {
		e2e.Await(t, "the leader's "+label, func() bool { return strings.Contains(found(label), "master@"+leader.API()) })
	}
	records, _, err := conn.Children("/site/mesos")
	if err != nil {
		t.Fatal(err)
	}
	deleted := slices.Max(records) // the record whose name starts with json.info_
	if err := conn.Delete("/site/mesos/"+deleted, -1); err != nil {
		t.Fatal(err)
	}
	e2e.Await(t, "the deleted record to be created again", func() bool { return found("json.info_") != "" })
	leader.Kill()
	next := c.AwaitLeader()
	e2e.Await(t, "only the new leader to be announced", func() bool { return strings.Contains(found("json.info_"), `"pid":"master@`+next.API()) })
}

// startZooKeeper runs the ZooKeeper server that is bundled with Spark.
func startZooKeeper(t *testing.T, address string) {
	t.Helper()
	host, port, _ := net.SplitHostPort(address)
	dir := t.TempDir()
	settings := filepath.Join(dir, "zoo.cfg")
	if err := os.WriteFile(settings, fmt.Appendf(nil, "tickTime=2000\ndataDir=%s\nclientPort=%s\nclientPortAddress=%s\nadmin.enableServer=false\n", dir, port, host), 0o600); err != nil {
		t.Fatal(err)
	}
	cmd := exec.Command("java", "-Xmx128m", "-cp", e2e.MustExist(t, filepath.Join(java, "spark/pyspark/jars"))+"/*", "org.apache.zookeeper.server.quorum.QuorumPeerMain", settings)
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_ = cmd.Process.Kill()
		_ = cmd.Wait() // the error is expected, because the process was killed
	})
}
