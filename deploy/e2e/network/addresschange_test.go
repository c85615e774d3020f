package network

import (
	"strings"
	"testing"

	"muster/deploy/e2e"
	"muster/deploy/testbed/hosts"
)

func TestMachineNameFollowsItsAddressInRunningTasks_Long(t *testing.T) {
	if e2e.RerunIsolated(t) {
		return
	}
	e2e.NoError(t, hosts.Bridge("wan", e2e.InternetGateway+"/24"))
	till := e2e.PowerOn(t, t.TempDir(), "till", "198.18.0.1", e2e.InternetGateway, nil)
	e2e.NoError(t, till.Shell(`printf '127.0.0.1 localhost\n127.0.1.1 till\n' >/var/lib/hosts
		mount --bind /var/lib/hosts /etc/hosts`))
	till.InitCluster()
	till.Start()
	till.AwaitOutput("service list", e2e.Succeeds)
	till.CLI("run", "--detach", "--name", "client", "--shell", "--", "while sleep 1; do grep till /etc/hosts; done | stdbuf -oL uniq")
	till.AwaitOutput("service logs client", e2e.Succeeds, "198.18.0.1")

	e2e.NoError(t, till.SetAddress("eth0", "198.18.0.9/24"))
	e2e.NoError(t, till.SetGateway(e2e.InternetGateway))
	e2e.AwaitFor(t, 2*e2e.Timeout, "the new address", func() bool { // libp2p checks its addresses once a minute
		logs := string(till.CLI("service", "logs", "client"))
		return strings.Contains(logs, "198.18.0.1") && strings.Contains(logs, "198.18.0.9") // from the same task
	})
}
