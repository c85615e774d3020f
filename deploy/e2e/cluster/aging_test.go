//go:build release

package cluster

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"muster/deploy/e2e"
)

// awaitNoProblem waits until the list of problems lacks a text.
func awaitNoProblem(voter *e2e.Site, text string) {
	voter.T.Helper()
	e2e.Await(voter.T, "no problem with "+text, func() bool {
		list := voter.HTTPGet("/muster/v1/problems?refresh=true")
		return strings.Contains(list, `"problems"`) && !strings.Contains(list, text)
	})
}

// awaitInFile waits until a file in a machine's data directory contains a text.
func awaitInFile(m *e2e.Site, file, text string) {
	m.T.Helper()
	e2e.Await(m.T, text+" in "+file, func() bool {
		data, err := os.ReadFile(filepath.Join(m.Node.Dir, file))
		return err == nil && strings.Contains(string(data), text)
	})
}

func TestRenamedWorkerIsAccepted(t *testing.T) {
	if e2e.RerunIsolated(t) {
		return
	}
	c, till, _ := e2e.StartShopCompany(t)
	till.StopDaemon()
	till.StartDaemon("--hostname", "checkout")
	c.Cloud.AwaitOutput("status", e2e.AnyExit, "node accept --resources")
	c.Cloud.CLI("node", "accept", "till", "--resources")
	awaitInFile(c.Cloud, "cluster-network/map.json", `"checkout"`)
	c.Cloud.CLI("run", "--node", "cloud", "--follow", "--", "getent", "hosts", "checkout")
	awaitNoProblem(c.Cloud, "hostname")
}

func TestWorkersBehindNATFollowTheVotersName(t *testing.T) {
	if e2e.RerunIsolated(t) {
		return
	}
	c, till, store := e2e.StartShopCompany(t)
	hosts := filepath.Join(t.TempDir(), "hosts")
	setRecord := func(ip string) { e2e.NoError(t, os.WriteFile(hosts, []byte(ip+" hq.test\n"), 0o644)) }
	setRecord(c.Cloud.Address)
	for _, m := range []*e2e.Site{till, store} {
		e2e.NoError(t, m.Shell(`mount --bind "$HOSTS" /etc/hosts`, "HOSTS="+hosts)) // in the machine's mount namespace
	}
	c.Cloud.CLI("node", "settings", "set", "hq-name", "--node", "cloud", "advertise_name=hq.test")
	awaitInFile(till, "identity/peers.json", "hq.test")
	awaitInFile(store, "identity/peers.json", "hq.test")

	for _, ip := range []string{"198.18.0.77", "198.18.0.78"} {
		c.Cloud.StopDaemon()
		e2e.NoError(t, c.Cloud.SetAddress("eth0", ip+"/24"))
		setRecord(ip)
		c.AwaitLeader()
	}
	c.Cloud.AwaitOutput("network check cloud till", e2e.Succeeds, "packet ok")
}

func TestCloneStaysRejectedUntilAccepted(t *testing.T) {
	if e2e.RerunIsolated(t) {
		return
	}
	c, till, _ := e2e.StartShopCompany(t)
	e2e.NoError(t, c.RunService(e2e.Object{
		"id": "db", "cmd": "exec sleep 1000", "cpus": 0.1, "constraints": [][]string{{"hostname", "IS", "till"}},
		"container": e2e.Object{"volumes": []e2e.Object{{"containerPath": "data", "persistent": e2e.Object{"size": 1}}}},
	}))
	powerCycle := func(m *e2e.Site) {
		m.Node.Kill()
		e2e.NoError(t, m.PowerOff())
		m.PowerOn()
	}
	expectData := func(file string) { c.Cloud.AwaitOutput("task exec db -- ls data/", e2e.Succeeds, file) }
	c.Cloud.CLI("task", "exec", "db", "--", "touch", "data/old")
	powerCycle(till)
	clone := e2e.PowerOn(t, t.TempDir(), "clone", "198.18.0.9", e2e.InternetGateway, nil)
	e2e.NoError(t, exec.Command("cp", "-a", till.Node.Dir+"/.", clone.Node.Dir).Run())
	clone.Args = []string{"--name", "till", "--hostname", "till"}
	till.StartDaemon()
	c.Cloud.AwaitOutput("task exec db -- mv data/old data/new", e2e.Succeeds)

	remedy := func(address string) []string {
		var found []string
		pattern := regexp.MustCompile("connects from " + address + ",[^`]*`muster (node accept[^`]*)`")
		e2e.Await(t, "a clone at "+address, func() bool {
			found = pattern.FindStringSubmatch(c.Cloud.HTTPGet("/muster/v1/problems?refresh=true"))
			return found != nil
		})
		return strings.Fields(found[1])
	}
	clone.Start(clone.Args...)
	remedy(clone.Address)
	e2e.Await(t, "the clone's tunnel to stop", func() bool { return len(clone.PIDsOf("muster-net")) == 0 })

	for _, m := range []*e2e.Site{till, clone, c.Cloud} {
		powerCycle(m)
	}
	c.Cloud.StartDaemon(c.Cloud.Args...)
	clone.StartDaemon(clone.Args...)
	acceptClone := remedy(clone.Address)
	till.StartDaemon()
	expectData("new")

	c.Cloud.CLI(acceptClone...)
	expectData("old")
	acceptOriginal := remedy("198.18.0.3")
	powerCycle(clone)
	c.Cloud.CLI(acceptOriginal...)
	expectData("new")
	c.Cloud.AwaitOutput("network check cloud till", e2e.Succeeds, "packet ok")
	awaitNoProblem(c.Cloud, "node_cloned")
}
