//go:build csidrivers

package volumes

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"muster/deploy/e2e"
)

func TestCSIDriverHostPath(t *testing.T) {
	if e2e.RerunIsolated(t) {
		return
	}
	c := newCSICluster(t, "koeln", "bonn")
	koeln, bonn := c.all[0], c.all[1]
	c.runPlugin(os.Getenv("HOSTPATH"), "exec /storage/plugin --endpoint $CSI_ENDPOINT --nodeid $HOST "+
		"--statedir /storage/$HOST --enable-attach --check-volume-lifecycle")
	c.awaitOutput(koeln, "hostpath.csi.k8s.io", "volume", "csi", "plugins")
	var created struct{ ID string }
	e2e.ParseJSON(t, koeln.CLI("volume", "csi", "create", "db", "--plugin", "san", "--size", "1GiB", "--near", "bonn", "-o",
		"json"), &created)
	log := filepath.Join(c.storage, "bonn", created.ID, "log")
	c.apply(koeln, writer(1, `["hostname", "IS", "koeln"]`))
	c.awaitOutput(koeln, "is accessible only from topology.hostpath.csi/node=bonn", "service", "show", "db")
	c.apply(koeln, writer(1, ""))
	c.awaitStarts(log, 1)
	c.awaitOutput(koeln, "in use on bonn", "volume", "csi", "list")
	bonn.Node.Kill()
	bonn.StartDaemon(bonn.Args...)
	koeln.CLI("service", "restart", "san")
	c.apply(koeln, writer(2, ""))
	c.awaitStarts(log, 2)

	koeln.CLI("volume", "csi", "create", "disk", "--plugin", "san", "--size", "16MiB", "--near", "koeln", "--block")
	c.apply(koeln, `{"id": "/raw", "cpus": 0.1, "mem": 32, "user": "nobody",
		"cmd": "echo written >/dev/disk0; head -c 8 /dev/disk0; exec sleep 1000", "container": {"volumes": [
		{"containerPath": "/dev/disk0", "external": {"provider": "csi", "name": "disk",
		"options": {"pluginName": "san", "capability": {"accessType": "block"}}}}]}}`)
	c.awaitOutput(koeln, "written", "service", "logs", "raw")
	koeln.CLI("service", "scale", "raw", "0")
	c.awaitOutput(koeln, "deleted volume disk", "volume", "csi", "rm", "disk")

	koeln.CLI("node", "drain", "bonn", "--wait")
	c.awaitNoMounts(bonn)
	c.awaitOutput(koeln, "available", "volume", "csi", "list")
	koeln.CLI("node", "reactivate", "bonn")
	c.awaitStarts(log, 3)
	koeln.CLI("service", "scale", "db", "0")
	c.awaitOutput(koeln, "deleted volume db", "volume", "csi", "rm", "db")
	if _, err := os.Stat(log); !os.IsNotExist(err) {
		t.Errorf("the volume's data was not deleted: %v", err)
	}
}

// csi-test's mock driver keeps its volumes in memory and mounts nothing, but checks the arguments of every call.
func TestCSIDriverMock(t *testing.T) {
	if e2e.RerunIsolated(t) {
		return
	}
	c := newCSICluster(t, "koeln")
	koeln := c.all[0]
	c.runPlugin(os.Getenv("MOCK"), "exec /storage/plugin")
	c.awaitOutput(koeln, "created volume new", "volume", "csi", "create", "new", "--plugin", "san", "--size", "1GiB")
	c.awaitOutput(koeln, "NOT_FOUND", "volume", "csi", "register", "typo", "99", "--plugin", "san")
	koeln.CLI("volume", "csi", "register", "db", "1", "--plugin", "san")
	for version := range 2 {
		c.apply(koeln, strings.Replace(writer(version, ""), "sleep 1000", "echo version $VERSION; sleep 1000", 1))
		c.awaitOutput(koeln, "version "+string(rune('0'+version)), "service", "logs", "db")
	}
	c.awaitOutput(koeln, "in use on koeln", "volume", "csi", "list")
	koeln.CLI("service", "scale", "db", "0")
	c.awaitOutput(koeln, "deleted volume db", "volume", "csi", "rm", "db")
}
