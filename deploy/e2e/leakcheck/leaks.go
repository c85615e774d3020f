package main

import (
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"muster/deploy/testbed"
)

const (
	leakGracePeriod  = 20 * time.Second // time allowed for other tests on this machine to clean up
	leakPollInterval = 20 * time.Millisecond
)

// awaitLeaks returns the host resources that the tests have leaked. It ignores resources that existed before the tests,
// and gives the others some time to disappear.
func awaitLeaks(before map[string]bool) map[string]bool {
	left := leakedResources()
	for what := range before {
		delete(left, what)
	}
	for end := time.Now().Add(leakGracePeriod); len(left) > 0 && time.Now().Before(end); time.Sleep(leakPollInterval) {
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
	findProcesses(found)
	findMounts(found)
	findCgroups(found)
	names := func(what, pattern string) {
		list, _ := filepath.Glob(pattern) // the pattern is valid
		for _, name := range list {
			found[what+" "+name] = true
		}
	}
	names("interface", "/sys/class/net/muster*")
	names("network namespace", "/run/netns/*")
	names("check container", "/run/muster-checks/*/check-*")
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

// tempDirPrefix is the path prefix of all tests' temporary directories.
var tempDirPrefix = filepath.Join(os.TempDir(), "Test")

// findProcesses finds the daemons that were built from this source tree, and the shims that tests have started.
func findProcesses(found map[string]bool) {
	own, err := filepath.Abs("bin/muster")
	if err != nil {
		panic(err) // the tests cannot run without a working directory
	}
	list, _ := filepath.Glob("/proc/[0-9]*") // processes may exit concurrently
	for _, p := range list {
		exe, _ := os.Readlink(filepath.Join(p, "exe"))
		args := testbed.CommandLine(p)
		if strings.HasPrefix(exe, own) || strings.Contains(args, tempDirPrefix) && strings.Contains(args, "muster") {
			found["process "+filepath.Base(p)+" "+args] = true
		}
	}
}

// unrelatedCommandLines returns the command lines of all processes that are unrelated to tests.
func unrelatedCommandLines() string {
	var all strings.Builder
	list, _ := filepath.Glob("/proc/[0-9]*")
	for _, p := range list {
		if args := testbed.CommandLine(p); !strings.Contains(args, tempDirPrefix) {
			all.WriteString(args + "\n")
		}
	}
	return all.String()
}

func findMounts(found map[string]bool) {
	text, err := os.ReadFile("/proc/self/mounts")
	if err != nil {
		return
	}
	for line := range strings.Lines(string(text)) {
		if strings.Contains(line, "muster") || strings.Contains(line, tempDirPrefix) {
			found["mount "+strings.TrimSpace(line)] = true
		}
	}
}

// findCgroups lists the container cgroups that these tests may have leaked. It skips the cgroups of other packages' tests
// and of other clusters on this machine. An empty parent cgroup counts as leaked, because it should have been removed
// with its last container.
func findCgroups(found map[string]bool) {
	held := unrelatedCommandLines()
	_ = filepath.WalkDir("/sys/fs/cgroup", func(p string, d fs.DirEntry, err error) error {
		if err != nil || !d.IsDir() {
			return nil // unrelated cgroups may be removed concurrently
		}
		name := filepath.Base(p)
		container := isParentCgroup(filepath.Base(filepath.Dir(p))) && name != ".shims" && !strings.HasPrefix(name, "test-")
		emptyParent := (isParentCgroup(name) || name == ".shims") && isEmptyCgroup(p)
		if emptyParent || (container && !strings.Contains(held, "/containers/"+name)) {
			found["cgroup "+p] = true
		}
		return nil
	})
}

// isParentCgroup reports whether name is the default cgroups_root, or its sibling for batch tasks.
func isParentCgroup(name string) bool { return name == "muster" || name == "muster-batch" }

// isEmptyCgroup reports whether a cgroup has neither children nor processes.
func isEmptyCgroup(cgroup string) bool {
	children, _ := filepath.Glob(filepath.Join(cgroup, "*", "cgroup.procs"))
	hidden, _ := filepath.Glob(filepath.Join(cgroup, ".shims", "cgroup.procs"))
	pids, err := os.ReadFile(filepath.Join(cgroup, "cgroup.procs"))
	return err == nil && len(pids) == 0 && len(children)+len(hidden) == 0
}
