//go:build pages

package platforms

import (
	"strings"
	"testing"
)

func TestHadoopPage(t *testing.T) {
	c := startPageCluster(t, map[string]string{"apache/hadoop": "hadoop"})
	if c == nil {
		return
	}
	c.etl.openPage("hadoop.md").RunUntil("")
	c.checkOnlyGroupConnects("apache/hadoop:3.5.0", "namenode.etl.muster:8020", "0.datanode.etl.muster:9866",
		"resourcemanager.etl.muster:8088", "0.nodemanager.etl.muster:8042")
	if out := c.etl.run("muster task exec /etl/resourcemanager -- id -un"); out != "hadoop\n" {
		t.Errorf("the ResourceManager runs as %q", out)
	}
	c.etl.run("muster task exec /etl/resourcemanager -- env HADOOP_USER_NAME=spark hdfs dfs -mkdir /by-another-user")

	// Every DataNode gets a new address, and is ready only when the NameNode knows its blocks there.
	c.etl.run("muster service restart etl/datanode")
	out := c.etl.run("muster task exec /etl/resourcemanager -- hdfs fsck /")
	for _, want := range []string{"is HEALTHY", "Number of data-nodes: 3", "Average block replication: 3.0"} {
		if !strings.Contains(strings.Join(strings.Fields(out), " "), want) {
			t.Errorf("the check of the file system lacks %q", want)
		}
	}
	if out := c.etl.run("muster volume show etl/namenode"); !strings.Contains(out, " standby ") {
		t.Error("the NameNode has no standby copy")
	}
}
