package services

import (
	"fmt"
	"net/http"
	"os"
	"strings"
	"testing"

	"muster/deploy/e2e"
	"muster/isolate/isolatetest"
)

func TestWebUIGivesTheReasonsOfTheCLI_Long(t *testing.T) {
	t.Parallel()
	isolatetest.NeedRoot(t)
	c := newUICluster(t, 2)
	o := &visitor{e2e.OpenBrowser(t, 1400, 900), t, c.AwaitLeader()}
	o.at.AsAdmin("group", "set", "/shop", "--cpus", "0.5", "--allow", "no-image,host-network")
	ann := o.at.As(o.at.As(o.at.Token).Must("user", "add", "ann", "--role", "deployer", "--group", "/shop"))
	ann.AwaitStatus(http.StatusOK)
	o.at.RunService(`{"id": "/shop/web", "cmd": "sleep 1000", "cpus": 0.5, "mem": 32}`)

	// These wait while the other pages are checked. The second one never gets an offer.
	tooLarge := o.startRun(o.at.Token, "large", "5000")
	overQuota := o.startRun(ann.UserToken, "extra", "0.2")

	o.signInAsAdmin()
	o.readsGroups()
	o.undoesCrashingVersions()
	o.seesReasonOfRun(tooLarge, "large", "no node can ever run it")
	o.seesReasonOfRun(overQuota, "extra", "the quota of group /shop is too small")
	o.reactivatesStoppedNode(c.OtherNode(o.at))
}

func (o *visitor) startRun(token, name, cpus string) *e2e.Program {
	return e2e.StartProgram(o.t, "env", "MUSTER_TOKEN="+token, e2e.Binary,
		"run", "--api", o.at.API(), "--name", name, "--cpus", cpus, "--", "true")
}

// seesReasonOfRun checks that a framework's page has the reason that the CLI prints.
func (o *visitor) seesReasonOfRun(run *e2e.Program, name, reason string) {
	e2e.Await(o.t, "the hint of "+name, func() bool { return strings.Contains(run.Stderr.String(), "still waiting") })
	// The hint is printed once after a fixed time, so on a slow machine it may precede the subscription.
	o.t.Log(run.Stderr.String())
	host, err := os.Hostname()
	o.must(err)
	e2e.Await(o.t, "the explanation of "+name, func() bool {
		out, _ := o.at.TryAs(o.at.Token, "framework", "explain", name+"@"+host)
		return strings.Contains(out, "It is waiting, but "+reason)
	})
	o.visit("frameworks")
	o.click(name)
	o.must(o.WaitForText("It is waiting, but " + reason))
}

func (o *visitor) readsGroups() {
	o.visit("groups")
	o.must(o.WaitForList(`[data-title="Allocated"]`, "0.5 CPUs, 32 MiB memory"))
	o.must(o.WaitForElement(`[data-title="Used"]`))

	// The group has used up its quota, so more work would not get it a larger share.
	var shares []string
	o.must(o.Run(`return ["Share", "Fair share"].map(
		title => document.querySelector('[data-title="' + title + '"]').innerText.trim())`, &shares))
	if shares[0] != shares[1] {
		o.t.Errorf("the share and the fair share are %q", shares)
	}
}

func (o *visitor) undoesCrashingVersions() {
	const definition = `{"id": "/queue", "cmd": %q, "cpus": 0.1, "mem": 32, "backoffSeconds": 0.1%s}`
	const neverHealthy = `, "healthChecks": [{"protocol": "COMMAND", "command": {"value": "false"}}]`
	o.at.RunService(fmt.Sprintf(definition, "sleep 1000", ""))
	o.runService(fmt.Sprintf(definition, "exit 2", neverHealthy))
	o.runService(fmt.Sprintf(definition, "exit 3", neverHealthy))
	o.visit("service/queue")
	o.must(o.WaitForText("Failed to deploy version 3", "1 of 1 ready"))
	o.click("Undo")
	o.must(o.WaitForText("/queue to version 1"))
	o.click("Undo the deployment")
	o.must(o.WaitForList(".command", "sleep 1000"))

	// The instance's row has the node's name, although its host name is an address.
	o.visit("service/shop/web")
	o.must(o.WaitForElement(`td a[href^="#/node/"]`))
	e2e.Await(o.t, "the node's name", func() bool {
		var shown string
		o.must(o.Run(`return document.querySelector('td a[href^="#/node/"]').innerText`, &shown))
		return !strings.HasPrefix(shown, "127.")
	})
}

func (o *visitor) reactivatesStoppedNode(n *e2e.Node) {
	o.at.AsAdmin("service", "rm", "--yes", "/shop/web")
	o.at.AsAdmin("service", "rm", "--yes", "/queue")
	o.at.AsAdmin("node", "drain", "--yes", "--wait", n.Name)
	n.Kill()
	o.visit("nodes?state=drained")
	o.must(o.WaitForList(".nodes td .state", "unresponsive", "drained"))

	o.click(n.Name, "Labels and pool")
	o.must(o.Fill("[name=remove]", "rack=r1"))
	o.click("Change the node")
	o.must(o.WaitForText(`give only its key, "rack"`))
	o.click("Cancel", "Reactivate", "Reactivate the node")
	o.must(o.WaitForText("Reactivated " + n.Name))
	o.must(o.WaitForList(".title .state", "unresponsive"))

	o.click("Restart", "Restart the node")
	o.must(o.WaitForElement(".node-rollout"))
	o.click("Cancel", "Cancel the rollout")
	o.must(o.WaitForList(".node-rollout .state", "canceled", "skipped"))
}
