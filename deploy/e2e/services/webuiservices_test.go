package services

import (
	"net/http"
	"strings"
	"testing"

	"muster/deploy/e2e"
	"muster/deploy/e2e/browser"
	"muster/isolate/isolatetest"
)

// markup must appear as text wherever the UI shows it.
const markup = "<img src=x id=injected>"

const stableMark = ".versions .state.good"

func webDefinition(greeting string) string {
	return "id: /shop/web\ncmd: echo \"$GREETING\"; sleep 1000\ncpus: 0.1\nmem: 32\n" +
		"env:\n  GREETING: " + greeting + "\n"
}

func TestWebUIManagesServicesAndJobs_Long(t *testing.T) {
	t.Parallel()
	isolatetest.NeedRoot(t)
	o := &visitor{e2e.OpenBrowser(t, 1400, 900), t, newUICluster(t, 1).AwaitLeader()}
	o.signInAsAdmin()
	o.createsService()
	o.editsDespiteConcurrentChange()
	o.rollsBack()
	o.readsReplacedTasks()
	o.findsCrashingService()
	o.managesJob()
	o.continuesSweep()
	o.usesPhone()
	o.signsInWithTokens()
}

// plan enters a definition in the editor and plans it.
func (o *visitor) plan(definition string) {
	o.t.Helper()
	o.must(o.Fill("textarea", definition))
	o.click("Plan")
}

// lacks checks that no element matches a CSS selector.
func (o *visitor) lacks(selector string) {
	o.t.Helper()
	var found string
	o.must(o.Run(`return document.querySelector(args[0])?.outerHTML ?? ""`, &found, selector))
	if found != "" {
		o.t.Errorf("the page contains %s", found)
	}
}

func (o *visitor) createsService() {
	o.visit("")
	o.must(o.WaitForText("No problems", "No services yet"))
	o.click("Services", "New service")
	o.plan(webDefinition("hello") + "replicas: 2\n")
	o.must(o.WaitForText("Line 7", `did you mean "instances"`))
	o.plan(webDefinition(markup))
	o.must(o.WaitForText("Create /shop/web", markup))
	o.lacks("#injected")
	o.click("Apply")
	o.must(o.WaitForText("1 of 1 ready", "web-shop.marathon.mesos"))
	o.must(o.WaitForElement(".chart canvas"))
	o.click("Logs")
	o.must(o.WaitForText("Output", markup))
	o.lacks("#injected")
}

func (o *visitor) editsDespiteConcurrentChange() {
	o.click("Edit")
	o.plan(webDefinition("second"))
	o.must(o.WaitForText("Update /shop/web", "Replace the instances of /shop/web"))
	o.at.CLI("service", "scale", "/shop/web", "2", "--api", o.at.API())
	o.click("Apply")
	o.must(o.WaitForText("was changed while you were editing", "Version 2 made these changes", "instances: 2"))
	o.click("Keep my text", "Plan")
	// the plan shows that the scaling is reverted
	o.must(o.WaitForText("Update /shop/web", "instances: 2", "instances: 1"))
	o.click("Apply")
	o.must(o.WaitForText("version 3"))
}

func (o *visitor) rollsBack() {
	o.click("Versions")
	o.must(o.WaitForText("Version 3", "changed env, instances"))
	o.must(o.WaitForElement(stableMark))
	o.click("Roll back to 1")
	o.must(o.WaitForText("Changes from the current version 3"))
	o.click("Roll back now")
	o.must(o.WaitForText("Version 4"))
	o.click("Definition")
	o.must(o.WaitForText("Edit as YAML", markup))
}

func (o *visitor) findsCrashingService() {
	o.runService(`{"id": "/shop/worker", "cmd": "echo no such queue >&2; exit 3", "cpus": 0.1, "mem": 32,
		"mode": "global", "backoffSeconds": 300, "healthChecks": [{"protocol": "COMMAND", "command": {"value": "false"}}]}`)
	o.visit("")
	o.must(o.WaitForText("Service /shop/worker is down", "exited with status 3"))
	o.visit("service/shop/worker")
	o.must(o.WaitForText("Node without an instance", "last failure: Command exited with status 3"))
	o.click("View its logs")
	o.must(o.WaitForText("no such queue"))
	o.click("Delete", "Delete the service")
	o.must(o.WaitForText("New service"))
	o.visit("")
	o.must(o.WaitForText("No problems"))
}

func (o *visitor) managesJob() {
	const job = "id: report\nrun:\n  cmd: echo first\n  cpus: 0.1\n  mem: 32\n  disk: 0\n"
	o.click("Jobs", "New job")
	o.plan(job)
	o.click("Apply", "Run now")
	o.must(o.WaitForElement("dialog[open]"))
	var requests int
	o.must(o.Run(`
		const original = fetch;
		let requests = 0;
		fetch = (...args) => (requests++, original(...args));
		for (const _ of [1, 2]) document.querySelector("dialog .primary").click();
		fetch = original;
		return requests`, &requests))
	if requests != 1 {
		o.t.Errorf("two clicks sent %d requests, want 1", requests)
	}
	o.must(o.WaitForText("1 succeeded"))
	o.click("Edit")
	o.plan(strings.Replace(job, "first", "second", 1))
	o.click("Apply")
	o.must(o.WaitForText("version 2"))
	o.click("Versions")
	o.must(o.WaitForText("changed run.cmd"))
	o.must(o.WaitForElement(stableMark))
	o.click("Roll back to 1")
	o.must(o.WaitForText("Changes from the current version 2"))
	o.click("Roll back now")
	o.must(o.WaitForText("Version 3"))

	o.click("Edit")
	o.plan(strings.Replace(job, "echo first", `test "$DAY.$TYPE" = monday.pdf`, 1) +
		"  parameters: {DAY: {}, TYPE: {default: pdf}}\n")
	o.click("Apply")
	o.must(o.WaitForText("version 4"))
	o.click("Run now")
	o.must(o.Focus("textarea[name=DAY]"))
	o.must(o.Type("monday" + browser.Enter))
	o.must(o.WaitForText("2 succeeded", `DAY="monday" TYPE="pdf"`))
}

func (o *visitor) readsReplacedTasks() {
	o.click("Logs")
	o.must(o.WaitForText("Output", markup, "second"))
	o.must(o.Fill(".logs input", "(missing"))
	o.must(o.WaitForText("No lines match the filter"))
}

func (o *visitor) continuesSweep() {
	o.click("Jobs", "New job")
	o.plan(`{"id": "sweep", "run": {"cpus": 0.1, "mem": 32, "count": 5, "parallelism": 1, "maxFailed": 0,
		"cmd": "echo result; echo seed $MUSTER_TASK_NUMBER >&2; test $MUSTER_TASK_NUMBER != 1"}}`)
	o.click("Apply", "Run now", "Start the run")
	o.must(o.WaitForText("1 of 5 succeeded, 1 failed, 3 unfinished", "Did not run to completion: 2-4", "maxFailed is 0"))
	o.click("Retry", "Start the retry")
	o.must(o.WaitForText("0 succeeded, 2 failed", "Retry of"))
	o.must(o.WaitForList("td > button", "Retry")) // only for the second run
	o.must(o.Run(`document.querySelector(".items a").click()`, nil))
	o.must(o.WaitForText("result", "seed 1"))
}

func (o *visitor) usesPhone() {
	o.checkFitsPhone(map[string]string{
		"": ".tile", "services": "td", "service/shop/web": "td", "service/shop/web?tab=versions": ".diff",
		"service/shop/web?tab=edit": "textarea", "job/report": "td", "job/sweep": ".items",
		"job/sweep?tab=logs": ".output", "nodes": "td", "sites": ".site", "events": "td",
		"savings": "td", "tasks": "td", "quorum": "td",
	})
}

// checkFitsPhone checks that pages fit a phone's screen. The map has a selector for the data of each page.
func (o *visitor) checkFitsPhone(pages map[string]string) {
	screen := map[string]any{"width": 375, "height": 700, "deviceScaleFactor": 1, "mobile": false}
	o.must(o.DevTools("Emulation.setDeviceMetricsOverride", screen, nil))
	for page, loaded := range pages {
		o.visit(page)
		o.must(o.WaitForElement(loaded))
		var fits bool
		const script = `return [document.documentElement, ...document.querySelectorAll(".scroll")]
			.every(e => e.scrollWidth <= e.clientWidth)`
		if o.must(o.Run(script, &fits)); !fits {
			o.t.Errorf("#/%s is wider than the screen", page)
		}
	}
	o.must(o.DevTools("Emulation.clearDeviceMetricsOverride", map[string]any{}, nil))
}

// signsInWithTokens checks that each user gets only the buttons and pages of their role.
func (o *visitor) signsInWithTokens() {
	admin := o.at.As(e2e.Caller{Node: o.at}.Must("user", "add", "ann", "--role", "admin"))
	admin.AwaitStatus(http.StatusOK)
	viewer := o.at.As(admin.Must("user", "add", "val", "--role", "viewer", "--group", "/shop"))
	viewer.AwaitStatus(http.StatusOK)
	e2e.Caller{Node: o.at}.AwaitStatus(http.StatusUnauthorized)

	o.visit("service/shop/web")
	o.click("Sign out")
	o.signIn("", "muster_wrong")
	o.must(o.WaitForText("This token is not valid"))
	o.signIn("", viewer.UserToken)
	o.must(o.WaitForText("viewer in /shop", "web-shop.marathon.mesos"))
	o.must(o.WaitForElement(".chart canvas"))
	o.lacks(`.title .actions, #menu a[href="#/users"], #menu details, .problem`)
	o.click("Logs")
	o.must(o.WaitForText("Output", markup))
	o.seesOnlyEventsOfGroup(admin)
	o.click("Sign out")
	o.signIn("", admin.UserToken)
	o.must(o.WaitForText("Scale", "Restart"))
	o.click("Users")
	o.must(o.WaitForText("Tokens", "val", "viewer"))
	o.click("Audit log")
	o.must(o.WaitForText("POST /muster/v1/users"))
	o.searchesEvents(admin)
}
