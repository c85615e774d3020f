package fleet

import (
	"os"
	"regexp"
	"strings"
	"testing"

	"muster/deploy/e2e"
)

// TestFiveCommandsRunTheREADMEExample sets up a public machine, two shops behind NAT and a laptop. It runs each command
// once and as printed, with no pause between them.
func TestFiveCommandsRunTheREADMEExample(t *testing.T) {
	if e2e.RerunIsolated(t) {
		return
	}
	e2e.CreateInternet(t)
	dir, images := t.TempDir(), nginxImageDir(t)
	behindNAT := func(name, public string) *tutorialHost {
		router := e2e.NewRouter(t, dir, name+"-router", public+"/24")
		m := e2e.NewUnpluggedMachine(t, dir, name, "192.168.1.10")
		m.Plug("eth0", m.Address+"/24", "192.168.1.1", router, "lan")
		return newTutorialHost(m, images)
	}
	cloud := newTutorialHost(e2e.NewMachine(t, dir, "cloud", "203.0.113.10"), images)
	shops := []*tutorialHost{behindNAT("shop1", "203.0.113.21"), behindNAT("shop2", "203.0.113.22")}
	laptop := behindNAT("laptop", "203.0.113.99")
	readme, err := os.ReadFile("../../../README.md")
	e2e.NoError(t, err)
	laptop.mustRun("cat >compose.yaml <<'END'\n" + submatch(t, "(?s)```yaml\n(services:.*?)```", string(readme)) + "END")

	printed := cloud.mustRun(submatch(t, `cloud# (muster init .*)`, string(readme)))
	for _, shop := range shops {
		shop.mustRun(submatch(t, `Add a worker: +(.*)`, printed))
	}
	token := submatch(t, `Token of alice: +(.*)`, printed) // the user pastes it at the prompt
	laptop.mustRun("echo " + token + " | " + submatch(t, `Log in: +(.*)`, printed))
	laptop.mustRun("muster compose up")

	for _, shop := range shops {
		shop.runStep(tutorialStep{command: "curl -sS 127.0.0.1:8080", output: []string{"Welcome"}})
	}
	laptop.runStep(tutorialStep{command: "muster service list", output: []string{"/home/reports 1/1 …", "/home/till 2/2 …"}})
	if out := laptop.mustRun("muster compose exec -T till wget -qO- http://reports"); !strings.Contains(out, "Welcome") {
		t.Errorf("a till's request to reports returned %q", out)
	}
	laptop.runStep(tutorialStep{command: "muster status", output: []string{"No problems."}})
	laptop.runStep(tutorialStep{
		command: `curl -sk -o body -w '%{http_code}' https://203.0.113.10:5050/v2/apps`, output: []string{"401"},
	})
	laptop.runStep(tutorialStep{command: "curl -s http://203.0.113.10:5050/version", output: []string{"…requires TLS…"}})

	// The other printed commands work too, and so do scripts that start the service themselves.
	cloud.mustRun(submatch(t, `Add a voter: +(.*)`, printed))
	cloud.mustRun(submatch(t, `To keep machines apart, run: +(.*)`, printed))
	cloud.mustRun("systemctl enable --now muster")
}

// mustRun runs a command once, and returns its output.
func (h *tutorialHost) mustRun(command string) string {
	h.T.Helper()
	out, err := h.shell(command)
	if h.T.Logf("%s# %s\n%s", h.Name, command, out); err != nil {
		h.T.Fatal(err)
	}
	return out
}

// submatch returns the text of the first group in pattern.
func submatch(t *testing.T, pattern, text string) string {
	t.Helper()
	m := regexp.MustCompile(pattern).FindStringSubmatch(text)
	if m == nil {
		t.Fatalf("no match for %s in:\n%s", pattern, text)
	}
	return m[1]
}

// nginxImageDir is like busyboxImageDir, for a web server that stands in for the image "nginx".
func nginxImageDir(t *testing.T) string {
	return imageDir(t, "nginx", "sh", "-c", "echo Welcome >/index.html && exec httpd -f -h /")
}
