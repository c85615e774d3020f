//go:build release

package services

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"

	"muster/deploy/e2e"
	"muster/deploy/e2e/browser"
	"muster/isolate/isolatetest"
)

const (
	nodeNames      = ".nodes td.main > a"
	enabledActions = ".selection .actions > button:enabled"
)

func TestWebUIActsOnSelectedNodes_Long(t *testing.T) {
	t.Parallel()
	isolatetest.NeedRoot(t)
	c := newUICluster(t, 3)
	o := &visitor{e2e.OpenBrowser(t, 1400, 900), t, c.AwaitLeader()}
	var shops []string
	for _, n := range c.Nodes {
		if n != o.at {
			shops = append(shops, n.Name)
		}
	}
	slices.Sort(shops)
	o.signInAsAdmin()
	o.labelsWithKeyboard(shops)
	o.silencesCrashingService(shops)
	o.drainsAndReactivates(shops)
	o.restartsDaemons(shops)
	o.seesOnlyPermittedActions()
}

// press sends keys to the element that matches a CSS selector.
func (o *visitor) press(selector, keys string) {
	o.t.Helper()
	o.must(o.Focus(selector))
	o.must(o.Type(keys))
}

// confirm checks that the open dialog names exactly the given nodes, and confirms it.
func (o *visitor) confirm(verb string, nodes []string) {
	o.t.Helper()
	o.must(o.WaitForList("dialog[open] .names", strings.Join(nodes, ", ")))
	o.click(verb)
}

func (o *visitor) labelsWithKeyboard(shops []string) {
	o.click("Nodes")
	o.must(o.WaitForText("No nodes selected"))
	o.lacks(enabledActions)
	for _, name := range shops {
		o.press(fmt.Sprintf(`[aria-label="Select %s"]`, name), " ")
	}
	o.press(enabledActions, browser.Enter)
	o.press("[name=labels]", "country"+browser.Enter)
	o.must(o.WaitForText("must have the form KEY=VALUE"))
	o.must(o.Type("=no"))
	o.must(o.WaitForText("is gained on " + strings.Join(shops, ", ")))
	o.confirm("Change", shops)
	o.must(o.WaitForList(":focus", "Changed 2 nodes."))

	// A new filter clears the selection, which would otherwise include hidden nodes.
	o.click("Select all 3")
	o.must(o.WaitForText("3 nodes selected"))
	o.click("country=no")
	o.must(o.WaitForList(nodeNames, shops...))
	o.lacks(enabledActions)
}

func (o *visitor) silencesCrashingService(shops []string) {
	o.runService(`{"id": "/shop/till", "mode": "global", "cmd": "echo no printer >&2; exit 3", "cpus": 0.1, "mem": 32,
		"constraints": [["country", "IS", "no"]], "backoffSeconds": 300,
		"healthChecks": [{"protocol": "COMMAND", "command": {"value": "false"}}]}`)
	o.must(o.WaitForList(".nodes td .state.bad", "unhealthy", "unhealthy"))
	o.lacks(".nodes td .good")
	o.press(fmt.Sprintf(`[aria-label="Log of /shop/till on %s"]`, shops[1]), browser.Enter)
	o.must(o.WaitForList(".output", "no printer"))
	o.must(o.WaitForText("on " + shops[1]))

	o.visit("nodes?health=unhealthy")
	o.click("Select all 2", "Silence")
	o.confirm("Silence", shops)
	o.must(o.WaitForText("Silenced 2 nodes"))
	o.click("Overview")
	o.must(o.WaitForText("silenced until", "All problems"))
	o.click("Remove")
	o.must(o.WaitForList(".trouble .state"))
	o.press(fmt.Sprintf(`.trouble li:has(a[href$="name=%s"]) button`, shops[0]), browser.Enter)
	o.confirm("Silence", shops[:1])
	o.must(o.WaitForText("silenced until", "of /shop/till"))
}

func (o *visitor) drainsAndReactivates(shops []string) {
	o.visit("nodes?label=country%3Dno")
	o.click("Select all 2", "Drain")
	o.confirm("Drain", shops)
	o.must(o.WaitForText("Started to drain 2 nodes"))
	o.click("Clear filters")
	o.must(o.WaitForList(".nodes td .state", "drained", "drained", "up"))
	o.click("Select all 3", "Reactivate")
	o.confirm("Reactivate", shops)
	o.must(o.WaitForText("Reactivated 2 nodes"))
	o.visit("nodes?state=up")
	o.must(o.WaitForList(".count", "3 of 3"))
}

func (o *visitor) restartsDaemons(shops []string) {
	o.visit("nodes?label=country%3Dno")
	o.click("Select all 2", "Restart")
	o.confirm("Restart", shops)
	o.must(o.WaitForList(".node-rollout td a", shops...))
	o.must(o.WaitForText("Restart of node "+shops[0], "complete", "2 of 2 done"))
	o.visit("nodes")
	o.click(shops[0])
	o.must(o.WaitForText("Last 7 days", "Daemon restarted", " CPUs, "))
}

func (o *visitor) seesOnlyPermittedActions() {
	admin := o.at.As(e2e.Caller{Node: o.at}.Must("user", "add", "ann", "--role", "admin"))
	admin.AwaitStatus(http.StatusOK)
	for role, actions := range map[string][]string{"viewer": nil, "deployer": {"Remove"}} {
		user := o.at.As(admin.Must("user", "add", role, "--role", role))
		user.AwaitStatus(http.StatusOK)
		o.visit("nodes")
		o.click("Sign out")
		o.signIn("", user.UserToken)
		o.must(o.WaitForElement(nodeNames))
		o.lacks(`.selection, [type=checkbox], a[href="#/rollouts"], p.problem`)
		o.click("Overview")
		o.must(o.WaitForText("Silences"))
		o.must(o.WaitForList("td button", actions...))
	}
}
