package services

import (
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"muster/deploy/e2e"
	"muster/deploy/e2e/browser"
)

const bridgedService = `{"id": "/shop/web", "cpus": 0.1, "mem": 64, "networks": [{"mode": "container/bridge"}],
	"cmd": "echo hello >index.html; exec busybox httpd -f -p 8080",
	"container": {"type": "MESOS", "portMappings": [{"name": "http", "containerPort": 8080, "hostPort": 0}]}}`

// taskPage is the page of a task whose sandbox the test writes to.
type taskPage struct {
	*visitor
	sandbox string
}

func TestWebUIShowsCurrentStateOfTask_Long(t *testing.T) {
	if e2e.RerunIsolated(t) {
		return
	}
	d := newUICluster(t, 1).AwaitLeader()
	d.RunService(bridgedService)
	o := taskPage{&visitor{e2e.OpenBrowser(t, 1400, 900), t, d}, d.Sandbox("*", d.Service("shop/web").Tasks[0].ID)}
	o.signInAsAdmin()
	o.visit("tasks")
	o.click("/shop/web")

	o.followsPortLink()
	o.pastesIntoTerminal()
	o.previewsOverwrittenFile()
	o.filtersOutput()
	o.resumesOutput()
	o.noticesSuspendedDaemon()
}

func (o taskPage) followsPortLink() {
	o.must(o.WaitForElement(".port a"))
	var link string
	o.must(o.Run(`return document.querySelector(".port a").href`, &link))
	e2e.AwaitBody(o.t, &http.Client{Timeout: e2e.Timeout}, link, "hello\n")
}

func (o taskPage) pastesIntoTerminal() {
	text := strings.Repeat(strings.Repeat("é", 49)+".\n", 2000)
	o.click("Terminal")
	o.must(o.WaitForElement(".xterm textarea:focus"))
	o.must(o.Type("stty -echo; echo ready$((6*7)); head -n 2000 >pasted; echo done$((6*7))" + browser.Enter))
	o.must(o.WaitForText("ready42"))
	o.must(o.Run(`
		const clipboardData = new DataTransfer();
		clipboardData.setData("text/plain", args[0]);
		document.activeElement.dispatchEvent(new ClipboardEvent("paste", {clipboardData}))`, nil, text))
	o.must(o.WaitForText("done42"))
	o.click("Close")

	if got, err := os.ReadFile(filepath.Join(o.sandbox, "pasted")); string(got) != text {
		o.t.Errorf("the sandbox has %d of the %d pasted bytes (error %v)", len(got), len(text), err)
	}
}

func (o taskPage) previewsOverwrittenFile() {
	o.click("Files")
	o.must(o.WaitForText("pasted"))
	for i, text := range []string{"old", "a new and longer text"} {
		o.must(os.WriteFile(filepath.Join(o.sandbox, "note"), []byte(text), 0o644))
		if i == 0 {
			o.click("note")
		}
		o.must(o.WaitForList("details .output", text))
	}
}

func (o taskPage) noticesSuspendedDaemon() {
	const lastContact = "td[data-title='Last contact']"
	o.click("Nodes")
	o.must(o.WaitForList(lastContact, "now"))
	o.must(o.at.Signal(syscall.SIGSTOP))
	err := o.WaitForText("Data on this page is out of date", "The cluster is not responding")
	if err == nil {
		err = o.WaitForList(lastContact, "unknown")
	}
	o.must(o.at.Signal(syscall.SIGCONT))
	o.must(err)
	o.must(o.WaitForList(".banner"))
}

// print appends text to the task's stdout or stderr.
func (o taskPage) print(stream, text string) {
	file, err := os.OpenFile(filepath.Join(o.sandbox, stream), os.O_WRONLY|os.O_APPEND, 0)
	o.must(err)
	defer file.Close()
	_, err = file.WriteString(text)
	o.must(err)
}

const logOutput = "[aria-label=Output]"

func (o taskPage) filtersOutput() {
	o.print("stderr", "\x1b[31mERROR\x1b[0m: first\nother\n")
	o.must(o.WaitForText("ERROR: first"))
	o.print("stdout", "error: second\n")
	o.must(o.WaitForText("error: second"))

	o.must(o.Fill("[aria-label='Filter lines']", "error: "))
	o.must(o.WaitForList(logOutput, "ERROR: first\nerror: second"))
	o.must(o.WaitForList("p[role=status]"))
}

// resumesOutput checks that an interruption loses and repeats no line.
func (o taskPage) resumesOutput() {
	o.at.Kill()
	o.must(o.WaitForText("out of date"))
	o.print("stdout", "error: third\n")
	o.at.MustStart()
	o.must(o.WaitForList(logOutput, "ERROR: first\nerror: second\nerror: third"))
}
