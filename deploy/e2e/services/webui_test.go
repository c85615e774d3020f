package services

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"muster/deploy/e2e"
	"muster/deploy/e2e/browser"
	"muster/deploy/testbed"
)

// visitor is a user who has access only to one node's web UI.
type visitor struct {
	*browser.Browser
	t  *testing.T
	at *e2e.Node
}

func (o *visitor) must(err error) {
	o.t.Helper()
	if err != nil {
		o.t.Fatal(err)
	}
}

// findAnswer checks that a user can find a piece of information in the web UI with at most three clicks from the
// overview page.
func (o *visitor) findAnswer(question string, clicks []string, answer ...string) {
	o.t.Run(question, func(t *testing.T) {
		at := &visitor{o.Browser, t, o.at}
		at.must(o.Open("http://" + o.at.API() + "/"))
		for _, name := range clicks {
			at.must(o.Click(name))
		}
		at.must(o.WaitForText(answer...))
		if o.Clicks > 3 {
			t.Errorf("the UI workflow needed %d clicks, want at most 3", o.Clicks)
		}
	})
}

// newUICluster returns a cluster that keeps the output of finished tasks, even if the machine's disk is nearly full.
func newUICluster(t *testing.T, nodes int) *e2e.Cluster {
	return e2e.StartClusterWith(t, testbed.Config{Nodes: nodes, Args: []string{"--gc-disk-headroom", "0"}})
}

func TestPages_Long(t *testing.T) {
	t.Parallel()
	c := newUICluster(t, 3)
	leader := c.AwaitLeader()
	near := c.OtherNode(leader)
	var lost *e2e.Node
	for _, d := range c.Nodes {
		if d != leader && d != near {
			lost = d
		}
	}
	for _, args := range [][]string{
		{"--name", "speaker", "--shell", "--", "echo the answer is 42; sleep 1000"},
		{"--name", "glutton", "--mem", "200", "--shell", "--", "a=$(head -c 20000000 /dev/zero | tr '\\0' x); sleep 1000"},
		{"--name", "victim", "--", "sleep", "1000"},
		{"--name", "dreamer", "--cpus", "5000", "--", "true"},
	} {
		p := e2e.StartCLI(t, append([]string{"run", "--api", near.API()}, args...)...)
		e2e.Await(t, args[1], func() bool {
			return strings.Contains(p.Stderr.String(), "RUNNING") || strings.Contains(p.Stderr.String(), "still waiting")
		})
	}
	e2e.StartCLI(t, "run", "--api", near.API(), "--name", "failure", "--shell", "--", "echo no such table >&2; exit 3").Wait()
	near.CLI("task", "stop", "victim", "--api", near.API())

	o := &visitor{e2e.OpenBrowser(t, 1400, 900), t, near}
	o.signInAsAdmin()
	o.findAnswer("why is it pending", []string{"Framework dreamer"}, "Why it is not receiving more offers")
	o.must(o.WaitForTextIn(".explained p"))
	o.findAnswer("what did it print", []string{"Tasks", "speaker"}, "the answer is 42")
	o.findAnswer("why did it fail", []string{"Task failure"}, "exited with status 3", "no such table")
	o.findAnswer("who stopped it", []string{"Tasks", "Ended", "victim"}, "killed by operator")
	o.findAnswer("what uses the memory", []string{"Tasks", "glutton"}, "Memory", "allocated 200 MiB")
	o.findAnswer("who leads", []string{"Advanced", "Quorum"}, " is the leader in term", "3 of 3 voters responding")
	o.findAnswer("which role uses how much", []string{"Advanced", "Roles"}, "Share", "MiB")
	o.findAnswer("what is the role's quota", []string{"Advanced", "Frameworks", "speaker"},
		"Why it is not receiving more offers")
	o.findAnswer("what happened", []string{"Events"}, "framework victim", "registered", "became the leader")
	o.findAnswer("what does the daemon log", []string{"Nodes", leader.Name, "Show log"}, "level=INFO",
		"gc_disk_headroom")
	o.navigateDuringFirstRender()
	o.useTaskPage()
	o.deployEverywhere()
	lost.Kill()
	o.findAnswer("which node is unhealthy", nil, "Node "+lost.Name+" is unresponsive")
	o.findAnswer("which instance is affected", []string{"Services", "/shop/web"}, "degraded", "2 of 3 ready",
		"an instance is on unresponsive node")
	if text, err := o.Text(); err != nil || strings.Contains(text, "3 of 3 ready") {
		t.Errorf("the page counts the unresponsive instance as ready (error %v):\n%s", err, text)
	}
	o.findAnswer("which site is affected", []string{"Sites"}, "Reachability")
	o.must(o.WaitForElement(".site.warn, .site.bad"))
	o.signsInWithPassword()
}

// navigateDuringFirstRender follows a link of the menu as soon as the link exists.
func (o *visitor) navigateDuringFirstRender() {
	o.must(o.DevTools("Page.addScriptToEvaluateOnNewDocument", map[string]any{"source": `
		if (location.search === "?early") new MutationObserver((_, observer) => {
			const link = document.querySelector('a[href="#/tasks"]');
			if (!link) return;
			observer.disconnect();
			link.click();
		}).observe(document, {childList: true, subtree: true})`}, nil))
	o.must(o.Open("http://" + o.at.API() + "/?early"))
	o.must(o.WaitForElement(`a[href="#/tasks"][aria-current]`))
}

// useTaskPage searches for a task by name, opens a terminal in it, and stops it.
func (o *visitor) useTaskPage() {
	o.must(o.Type("/speaker" + browser.Enter))
	o.must(o.Click("Terminal"))
	o.must(o.WaitForText("#")) // the shell prompt is # because these tests run as root
	o.must(o.Type("echo $((6*7))2" + browser.Enter))
	o.must(o.WaitForText("422"))
	o.must(o.Click("Close"))
	o.must(o.Click("Stop"))
	o.must(o.Click("Stop the task"))
	o.must(o.WaitForText("killed by operator"))
}

// deployEverywhere starts a service with one instance on each node.
func (o *visitor) deployEverywhere() {
	o.runService(`{"id": "/shop/web", "cmd": "sleep 1000", "cpus": 0.1, "mem": 32, "instances": 3,
		"constraints": [["hostname", "UNIQUE"]], "unreachableStrategy": "disabled"}`)
	o.findAnswer("does the shop run", []string{"Services", "/shop/web"}, "3 of 3 ready", "sleep 1000")
}

func (o *visitor) runService(definition string) {
	file := filepath.Join(o.t.TempDir(), "service.json")
	o.must(os.WriteFile(file, []byte(definition), 0o600))
	o.at.CLI("service", "run", "--wait=false", file, "--api", o.at.API())
}

// signsInWithPassword checks that the web UI shows nothing until the user has signed in, if the node requires
// credentials.
func (o *visitor) signsInWithPassword() {
	secrets := filepath.Join(o.t.TempDir(), "secrets")
	o.must(os.WriteFile(secrets, []byte("ops sesame\n"), 0o600))
	o.click("Sign out")
	o.at.RestartWith("--secrets", secrets)
	o.at.AwaitHealthy()
	o.visit("tasks")
	o.signIn("ops", "wrong")
	o.must(o.WaitForText("Invalid name or password"))
	o.signIn("ops", "sesame")
	o.must(o.WaitForText("/shop/web", "Sign out"))
}

func (o *visitor) signIn(name, secret string) {
	o.t.Helper()
	o.must(o.Fill("[name=name]", name))
	o.must(o.Fill("[name=secret]", secret))
	o.click("Sign in")
}

func (o *visitor) signInAsAdmin() {
	o.visit("")
	o.signIn("", o.at.Token)
	o.must(o.WaitForText("Sign out"))
}

// visit loads the page with the given URL fragment.
func (o *visitor) visit(page string) {
	o.t.Helper()
	o.must(o.Open("about:blank"))
	o.must(o.Open("http://" + o.at.API() + "/#/" + page))
}

func (o *visitor) click(labels ...string) {
	o.t.Helper()
	for _, label := range labels {
		o.must(o.Click(label))
	}
}
