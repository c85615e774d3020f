package e2e

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"muster/deploy/e2e/browser"
	"muster/isolate/isolatetest"
)

// openBrowser opens a browser window. If MUSTER_PICTURES names a directory, a final screenshot is saved there.
func openBrowser(t *testing.T, width, height int) *browser.Browser {
	b, err := browser.Start(context.WithoutCancel(t.Context()), width, height) // the browser must live until cleanup
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if dir := os.Getenv("MUSTER_PICTURES"); dir != "" {
			if err := b.Picture(filepath.Join(dir, t.Name()+".png")); err != nil {
				t.Log(err)
			}
		}
		if err := b.Close(); err != nil {
			t.Error(err)
		}
	})
	return b
}

// visitor is a user who has access only to one node's web UI.
type visitor struct {
	*browser.Browser
	t  *testing.T
	at *daemon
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
		at.must(o.Sees(answer...))
		if o.Clicks > 3 {
			t.Errorf("the UI workflow needed %d clicks, want at most 3", o.Clicks)
		}
	})
}

func TestPages_Long(t *testing.T) {
	isolatetest.NeedRoot(t)
	c := newCluster(t, 3)
	leader := c.settled()
	near := c.other(leader)
	var lost *daemon
	for _, d := range c.nodes {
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
		p := begin(t, append([]string{"run", "--api", near.API()}, args...)...)
		await(t, args[1], func() bool {
			return strings.Contains(p.err.String(), "RUNNING") || strings.Contains(p.err.String(), "still waiting")
		})
	}
	begin(t, "run", "--api", near.API(), "--name", "failure", "--shell", "--", "echo no such table >&2; exit 3").exit()
	near.muster("stop", "victim", "--api", near.API())

	o := &visitor{openBrowser(t, 1400, 900), t, near}
	o.findAnswer("why is it pending", []string{"Framework dreamer"}, "Why it is not receiving more offers")
	o.must(o.Shows(".explained p"))
	o.findAnswer("what did it print", []string{"Tasks", "speaker"}, "the answer is 42")
	o.findAnswer("why did it fail", []string{"Task failure"}, "exited with status 3", "no such table")
	o.findAnswer("who stopped it", []string{"Tasks", "Ended", "victim"}, "killed by operator")
	o.findAnswer("what uses the memory", []string{"Tasks", "glutton"}, "Memory", "allocated 200 MiB")
	o.findAnswer("who leads", []string{"Quorum"}, " is the leader in term", "3 of 3 voters responding")
	o.findAnswer("which role uses how much", []string{"Roles"}, "Share", "MiB")
	o.findAnswer("what is the role's quota", []string{"Frameworks", "speaker"}, "Why it is not receiving more offers")
	o.findAnswer("what happened", []string{"Events"}, "victim", "killed", "registered")
	o.useTaskPage()
	o.useServicePages()
	lost.Kill()
	o.findAnswer("which node is unhealthy", nil, "Node "+lost.Name+" is unresponsive")
	o.logsIn()
}

// useTaskPage searches for a task by name, opens a terminal in it, and stops it.
func (o *visitor) useTaskPage() {
	o.must(o.Type("/speaker" + browser.Enter))
	o.must(o.Click("Terminal"))
	o.must(o.Sees("#")) // the shell prompt is # because these tests run as root
	o.must(o.Type("echo $((6*7))2" + browser.Enter))
	o.must(o.Sees("422"))
	o.must(o.Click("Close"))
	o.must(o.Click("Stop"))
	o.must(o.Click("Stop the task"))
	o.must(o.Sees("killed by operator"))
}

// useServicePages manages a service and a job in the web UI.
func (o *visitor) useServicePages() {
	for kind, definition := range map[string]string{
		"service": `{"id": "/shop/web", "cmd": "sleep 1000", "cpus": 0.1, "mem": 32}`,
		"job":     `{"id": "backup", "run": {"cmd": "true", "cpus": 0.1, "mem": 32, "disk": 0}}`,
	} {
		file := filepath.Join(o.t.TempDir(), kind)
		o.must(os.WriteFile(file, []byte(definition), 0o600))
		o.at.muster(kind, "run", file, "--api", o.at.API())
	}
	o.findAnswer("does the shop run", []string{"Services", "/shop/web"}, "1 of 1 ready", "sleep 1000")
	o.findAnswer("does the backup work", []string{"Jobs", "backup", "Run now"}, "succeeded")
}

// logsIn checks that the web UI shows nothing before login if the node requires credentials.
func (o *visitor) logsIn() {
	secrets := filepath.Join(o.t.TempDir(), "secrets")
	o.must(os.WriteFile(secrets, []byte("ops sesame\n"), 0o600))
	o.at.restartWith("--secrets", secrets)
	o.at.healthy()
	o.must(o.Open("http://" + o.at.API() + "/#/tasks"))
	o.must(o.Sees("Principal"))
	for _, secret := range []string{"wrong", "sesame"} {
		o.must(o.Run(`const first = document.querySelector(".login input"); first.focus(); first.select()`, nil))
		o.must(o.Type("ops" + browser.Tab + secret + browser.Enter))
		if secret == "wrong" {
			o.must(o.Sees("Invalid principal or secret"))
		}
	}
	o.must(o.Sees("shop_web", "Log out ops")) // shop_web is replaced even if it ran on the lost node
}
