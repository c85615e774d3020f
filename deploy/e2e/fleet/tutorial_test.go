package fleet

import (
	"archive/tar"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-containerregistry/pkg/name"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/tarball"

	"muster/deploy/e2e"
	"muster/isolate/isolatetest/registry"
)

// TestTutorial runs the commands in get-started.md on three nodes and a laptop, and compares their output with the
// page. The test simulates systemd and Docker Hub, and uses the built binary instead of an installed package.
func TestTutorial(t *testing.T) { runTutorial(t, tutorialSteps(t)) }

func runTutorial(t *testing.T, steps []tutorialStep) {
	if e2e.RerunIsolated(t) {
		return
	}
	e2e.CreateInternet(t)
	dir, images := t.TempDir(), busyboxImageDir(t)
	var all []*tutorialHost
	for i := 1; i <= 3; i++ {
		m := e2e.NewMachine(t, dir, fmt.Sprint("host", i), fmt.Sprint("192.0.2.1", i))
		all = append(all, newTutorialHost(m, images))
	}
	laptop := newTutorialHost(e2e.NewMachine(t, dir, "laptop", "192.0.2.99"), images)
	printed := map[string]string{} // by the placeholder that the page uses
	for _, step := range steps {
		for placeholder, value := range printed {
			step.command = strings.ReplaceAll(step.command, placeholder, value)
		}
		if strings.Contains(step.command, "muster login") {
			checkAPIRequiresCredentials(laptop)
		}
		for _, h := range append(all, laptop) {
			if step.host == h.Name || step.host == "all" && h != laptop {
				for _, m := range copiedPattern.FindAllStringSubmatch(h.runStep(step), -1) {
					printed[m[1]+"…"] = m[0]
				}
			}
		}
	}
	checkAPIRequiresCredentials(laptop)
}

// checkAPIRequiresCredentials checks that the nodes deny anonymous requests and plain HTTP from another machine.
func checkAPIRequiresCredentials(from *tutorialHost) {
	from.T.Helper()
	out, err := from.shell(`curl -sk -o 'body#1' -w '%{http_code} ' 'https://192.0.2.[11-13]:5050/v2/apps'`)
	if out != "401 401 401 " {
		from.T.Errorf("anonymous requests: got %q, %v; want status 401 from each node", out, err)
	}
	if out, err = from.shell(`curl -s 'http://192.0.2.[11-13]:5050/version'`); strings.Count(out, "requires TLS") != 3 {
		from.T.Errorf("plain HTTP: got %q, %v; want each node to require TLS", out, err)
	}
}

// tutorialStep is one command of the page, with the lines of output that the page shows for it.
type tutorialStep struct {
	host, command string
	output        []string
}

var (
	promptPattern = regexp.MustCompile(`^(host\d|all|laptop)[#$] (.*)`)
	// copiedPattern matches the values that a reader copies into later commands: tokens, the CA's fingerprint and IDs.
	copiedPattern = regexp.MustCompile(`(muster2-|muster_|sha256:|volume rm )[\w-]+`)
	// pollablePattern matches the commands that the test may safely repeat while it waits for the cluster to converge.
	pollablePattern = regexp.MustCompile(`^(curl|muster (status|node list|service list|compose logs))\b`)
	// variablePattern matches text that differs between runs: IDs, versions, placement, addresses and durations.
	variablePattern = regexp.MustCompile(`\(\w{16}\)|(\S+\s+)?…\w+$|host\d|192\.0\.2\.\d+|\b([\d.]+(ms|m|s))+\b`)
)

func tutorialSteps(t *testing.T) (steps []tutorialStep) {
	t.Helper()
	page, err := os.ReadFile("../../docs/start/get-started.md")
	if err != nil {
		t.Fatal(err)
	}
	for _, block := range strings.Split(string(page), "```console\n")[1:] {
		block, _, _ = strings.Cut(block, "\n```")
		inHeredoc := false
		for line := range strings.SplitSeq(block, "\n") {
			last := len(steps) - 1
			switch prompt := promptPattern.FindStringSubmatch(line); {
			case inHeredoc:
				steps[last].command += "\n" + line
				inHeredoc = line != "END"
			case prompt != nil:
				steps = append(steps, tutorialStep{host: prompt[1], command: prompt[2]})
				inHeredoc = strings.HasSuffix(line, "<<'END'")
			case strings.HasPrefix(line, "Enter your token"): // there is no terminal, and so no prompt
				steps[last].command = "echo muster_… | " + steps[last].command
			case line != "" && line != "…":
				steps[last].output = append(steps[last].output, line)
			}
		}
	}
	return steps
}

// matches reports whether a command's result agrees with the page. The command must print every line that the page
// shows, in any order, and succeed. An ellipsis stands for any text.
func (s tutorialStep) matches(out string, err error) bool {
	normalize := func(line string) string {
		return variablePattern.ReplaceAllString(strings.Join(strings.Fields(line), " "), "*")
	}
	var got []string
	for line := range strings.Lines(out) {
		got = append(got, normalize(line))
	}
	for _, want := range s.output {
		pattern := regexp.MustCompile("^" + strings.ReplaceAll(regexp.QuoteMeta(normalize(want)), "…", ".*") + "$")
		i := slices.IndexFunc(got, pattern.MatchString)
		if i < 0 {
			return false
		}
		got = slices.Delete(got, i, i+1)
	}
	return err == nil
}

func (h *tutorialHost) runStep(s tutorialStep) (out string) {
	h.T.Helper()
	for deadline := time.Now().Add(e2e.Timeout); ; time.Sleep(200 * time.Millisecond) {
		out, err := h.shell(s.command)
		if s.matches(out, err) {
			h.T.Logf("%s# %s\n%s", h.Name, s.command, out)
			return out
		}
		if !pollablePattern.MatchString(s.command) || time.Now().After(deadline) {
			h.T.Fatalf("%s# %s\nerror: %v\n%s\nthe page shows:\n%s", h.Name, s.command, err, out, strings.Join(s.output, "\n"))
		}
	}
}

// busyboxImageDir returns a directory for the docker_registry setting. It holds the image "busybox", built from this
// machine's static BusyBox.
func busyboxImageDir(t *testing.T) string { return imageDir(t, "busybox", "sh") }

// imageDir is like busyboxImageDir, for an image with any name and command.
func imageDir(t *testing.T, repository string, command ...string) string {
	t.Helper()
	path, err := exec.LookPath("busybox")
	if err != nil {
		t.Fatalf("this test requires the Debian package busybox-static: %v", err)
	}
	program, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	files := []registry.File{{Name: "bin/busybox", Body: string(program)}}
	for _, applet := range []string{"sh", "echo", "cat", "rm", "httpd", "nc", "wget", "mkdir", "chmod"} {
		files = append(files, registry.File{Name: "bin/" + applet, Link: "busybox", Type: tar.TypeSymlink})
	}
	image := registry.Image(t, v1.Config{Env: []string{"PATH=/bin"}, Cmd: command}, registry.Layer(t, files...))
	dir := t.TempDir()
	archive := filepath.Join(dir, repository+":latest.tar")
	reference, err := name.ParseReference(repository)
	e2e.NoError(t, err)
	e2e.NoError(t, tarball.WriteToFile(archive, reference, image))
	return dir
}
