package e2e

import (
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"muster/isolate/isolatetest"
)

const (
	leaving = 20 * time.Second // time allowed for other tests on this machine to clean up
	glance  = 20 * time.Millisecond
)

// TestMain fails the run if the tests leak anything on the machine.
func TestMain(m *testing.M) {
	if os.Getenv(withoutPrograms) != "" {
		fmt.Fprintln(os.Stderr, becomeWithoutPrograms(os.Args[1:]))
		os.Exit(1)
	}
	if os.Getenv(csiPluginNode) != "" {
		fmt.Fprintln(os.Stderr, runCSIPlugin())
		os.Exit(1)
	}
	if isolatetest.IsChildProcess() {
		os.Exit(m.Run())
	}
	if err := hideDocker(); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
	before := leakedResources()
	code := m.Run()
	for what := range remaining(before) {
		fmt.Println("left behind:", what)
		code = max(code, 1)
	}
	os.Exit(code)
}

// hideDocker keeps `muster compose up` from importing the volumes of this machine's Docker.
func hideDocker() error {
	dir, err := filepath.Abs("testdata/emptydocker")
	if err != nil {
		return err
	}
	if err := os.Setenv("DOCKER_HOST", "unix://"+dir+"/none"); err != nil {
		return err
	}
	return os.Setenv("PATH", dir+":"+os.Getenv("PATH"))
}

// remaining returns the host resources that the tests have leaked. It ignores resources that existed before the tests,
// and gives the others some time to disappear.
func remaining(before map[string]bool) map[string]bool {
	left := leakedResources()
	for what := range before {
		delete(left, what)
	}
	for end := time.Now().Add(leaving); len(left) > 0 && time.Now().Before(end); time.Sleep(glance) {
		now := leakedResources()
		for what := range left {
			if !now[what] {
				delete(left, what)
			}
		}
	}
	return left
}

// leakedResources lists the existing host resources of every kind that muster could leak.
func leakedResources() map[string]bool {
	found := map[string]bool{}
	processes(found)
	mounts(found)
	cgroups(found)
	names := func(what, pattern string) {
		list, _ := filepath.Glob(pattern) // the pattern is valid
		for _, name := range list {
			found[what+" "+name] = true
		}
	}
	names("interface", "/sys/class/net/muster*")
	names("network namespace", "/run/netns/*")
	names("directory", filepath.Join(os.TempDir(), "muster-dev-*"))
	if rules, err := exec.Command("nft", "list", "ruleset").Output(); err == nil { // nft may not be installed
		for line := range strings.Lines(string(rules)) {
			if strings.Contains(line, "muster") {
				found["nftables "+strings.TrimSpace(line)] = true
			}
		}
	}
	return found
}

// tests is the path prefix of all tests' temporary directories.
var tests = filepath.Join(os.TempDir(), "Test")

// processes finds the daemons that were built from this source tree, and the shims that tests have started.
func processes(found map[string]bool) {
	own, err := filepath.Abs(binary)
	if err != nil {
		panic(err) // the tests cannot run without a working directory
	}
	list, _ := filepath.Glob("/proc/[0-9]*") // processes may exit concurrently
	for _, p := range list {
		exe, _ := os.Readlink(filepath.Join(p, "exe"))
		args := arguments(p)
		if strings.HasPrefix(exe, own) || strings.Contains(args, tests) && strings.Contains(args, "muster") {
			found["process "+filepath.Base(p)+" "+args] = true
		}
	}
}

// arguments returns the command line of a /proc/PID directory, or "" if the process has exited.
func arguments(process string) string {
	text, _ := os.ReadFile(filepath.Join(process, "cmdline"))
	return strings.TrimSpace(strings.ReplaceAll(string(text), "\x00", " "))
}

// others returns the command lines of all processes that are unrelated to tests.
func others() string {
	var all strings.Builder
	list, _ := filepath.Glob("/proc/[0-9]*")
	for _, p := range list {
		if args := arguments(p); !strings.Contains(args, tests) {
			all.WriteString(args + "\n")
		}
	}
	return all.String()
}

func mounts(found map[string]bool) {
	text, err := os.ReadFile("/proc/self/mounts")
	if err != nil {
		return
	}
	for line := range strings.Lines(string(text)) {
		if strings.Contains(line, "muster") || strings.Contains(line, tests) {
			found["mount "+strings.TrimSpace(line)] = true
		}
	}
}

// cgroups lists the container cgroups that these tests may have leaked. It skips the cgroups of other packages' tests
// and of other clusters on this machine. An empty parent cgroup counts as leaked, because it should have been removed
// with its last container.
func cgroups(found map[string]bool) {
	held := others()
	_ = filepath.WalkDir("/sys/fs/cgroup", func(p string, d fs.DirEntry, err error) error {
		if err != nil || !d.IsDir() {
			return nil // unrelated cgroups may be removed concurrently
		}
		name := filepath.Base(p)
		container := filepath.Base(filepath.Dir(p)) == "muster" && name != ".shims" && !strings.HasPrefix(name, "test-")
		if container && !strings.Contains(held, "/containers/"+name) || (name == "muster" || name == ".shims") && empty(p) {
			found["cgroup "+p] = true
		}
		return nil
	})
}

// empty reports whether a cgroup has neither children nor processes.
func empty(cgroup string) bool {
	children, _ := filepath.Glob(filepath.Join(cgroup, "*", "cgroup.procs"))
	hidden, _ := filepath.Glob(filepath.Join(cgroup, ".shims", "cgroup.procs"))
	pids, err := os.ReadFile(filepath.Join(cgroup, "cgroup.procs"))
	return err == nil && len(pids) == 0 && len(children)+len(hidden) == 0
}
