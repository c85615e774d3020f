package fleet

import (
	"archive/tar"
	"bufio"
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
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
func TestTutorial(t *testing.T) {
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
	for _, step := range tutorialSteps(t) {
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

// tutorialHost is a machine with its own /etc. Its namespaces outlive each command.
type tutorialHost struct {
	*e2e.Machine
	holder *exec.Cmd // keeps the namespaces alive
	env    []string
}

func newTutorialHost(m *e2e.Machine, images string) *tutorialHost {
	t, h := m.T, &tutorialHost{Machine: m}
	t.Helper()
	here, err := os.Getwd()
	e2e.NoError(t, err)
	h.env = []string{
		"PATH=" + filepath.Dir(e2e.Binary) + ":" + here + "/testdata/systemd:" + os.Getenv("PATH"), "HOME=/var/lib/home",
		"MUSTER_DOCKER_REGISTRY=" + images, "UNITS=" + here + "/../../systemd", "JOURNAL=" + m.Node.Log,
		"MUSTER_TABLE_WIDTH=1000", // the page shows the tables of a terminal
	}
	const setup = `mkdir /var/lib/etc /var/lib/work /var/lib/home &&
		mount -t overlay -o lowerdir=/etc,upperdir=/var/lib/etc,workdir=/var/lib/work overlay /etc &&
		rm -rf /etc/muster && mkdir /etc/muster && echo ready && exec cat`
	h.holder = h.Command(h.Node.Dir, "sh", "-c", setup)
	h.holder.Stderr = os.Stderr
	stdin, err := h.holder.StdinPipe()
	if err != nil {
		t.Fatal(err)
	}
	stdout, err := h.holder.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := h.Do(h.holder.Start); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		stdin.Close()
		if err := h.holder.Wait(); err != nil {
			t.Errorf("namespaces of %s: %v", h.Name, err)
		}
	})
	if _, err := bufio.NewReader(stdout).ReadString('\n'); err != nil {
		t.Fatalf("set up %s: %v", h.Name, err)
	}
	t.Cleanup(func() {
		for _, command := range []string{"systemctl stop muster", "muster node purge"} {
			if out, err := h.shell(command); err != nil {
				t.Errorf("%s: %s: %v\n%s", h.Name, command, err, out)
			}
		}
		if t.Failed() {
			t.Logf("log of %s:\n%s", h.Name, h.LogTail())
		}
	})
	return h
}

func (h *tutorialHost) command(ctx context.Context, script string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, "nsenter", "--target", strconv.Itoa(h.holder.Process.Pid), "--mount", "--uts", "--net",
		"sh", "-c", "cd /var/lib/home\n"+script)
	cmd.Env, cmd.WaitDelay = h.env, time.Second
	return cmd
}

// shell runs a script as root on the host. It also works during cleanup, when the test's context is already canceled.
func (h *tutorialHost) shell(script string) (string, error) {
	ctx, cancel := context.WithTimeout(context.Background(), 2*e2e.Timeout)
	defer cancel()
	out, err := h.command(ctx, script).CombinedOutput()
	return string(out), err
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
	for _, applet := range []string{"sh", "echo", "cat", "rm", "httpd", "nc", "wget"} {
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
