//go:build conformance

package conformance

import (
	"context"
	"encoding/xml"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"

	"muster/deploy/testbed/hosts"
)

// target is a running Kubernetes cluster.
type target struct {
	client     *hosts.Host // reaches the API server
	kubeconfig string
}

// command returns a command that uses the cluster. program is a path in bin. Start the command on the client.
func (c target) command(t *testing.T, program string, args ...string) *exec.Cmd {
	cmd := exec.Command(binPath(t, program), args...)
	cmd.Env = []string{
		"KUBECONFIG=" + c.kubeconfig, "HOME=" + filepath.Dir(c.kubeconfig),
		"PATH=" + binPath(t, nodeBinaries) + ":" + os.Getenv("PATH"),
		"GOPROXY=off", // Ginkgo runs `go list`, which would hang without a network
	}
	return cmd
}

// suite selects tests with a Ginkgo label filter and a regular expression.
type suite struct{ labels, focus string }

// run runs the tests, and writes their results to the directory report in bin.
func (s suite) run(t *testing.T, c target, report string) results {
	ctx, report := interruptible(t), binPath(t, report)
	noError(t, os.RemoveAll(report))
	t.Logf("to inspect the cluster: nsenter --net=%s %s/kubectl --kubeconfig=%s get pods -A",
		c.client.Namespace, binPath(t, nodeBinaries), c.kubeconfig)

	// Ginkgo runs the tests that are marked as serial last, one at a time.
	ginkgo := c.command(t, suiteBinaries+"/ginkgo", "--label-filter="+s.labels, "--focus="+s.focus,
		fmt.Sprint("--procs=", *procs), "--timeout=4h", "--no-color", "--silence-skips",
		binPath(t, suiteBinaries+"/e2e.test"), "--", "--provider=skeleton", "--disable-log-dump", "--report-dir="+report)
	ginkgo.Stdout, ginkgo.Stderr = os.Stdout, os.Stderr
	ginkgo.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	noError(t, c.client.Do(ginkgo.Start))
	stop := context.AfterFunc(ctx, func() { _ = syscall.Kill(-ginkgo.Process.Pid, syscall.SIGINT) }) // it may have exited
	err := ginkgo.Wait()
	stop()
	noError(t, ctx.Err())
	if *keep {
		t.Log("the cluster runs until you press Ctrl-C")
		<-ctx.Done()
	}
	r := readResults(t, filepath.Join(report, "junit_01.xml"))
	if len(r.failed) == 0 {
		noError(t, err)
	}
	return r
}

// results are the names of the tests that were not skipped.
type results struct{ passed, failed []string }

func readResults(t *testing.T, junitFile string) (r results) {
	text, err := os.ReadFile(junitFile)
	noError(t, err)
	var report struct {
		Cases []struct {
			Name   string `xml:"name,attr"`
			Status string `xml:"status,attr"`
		} `xml:"testsuite>testcase"`
	}
	noError(t, xml.Unmarshal(text, &report))
	for _, c := range report.Cases {
		switch name, isTest := strings.CutPrefix(c.Name, "[It] "); {
		case !isTest || c.Status == "skipped" || c.Status == "pending":
		case c.Status == "passed":
			r.passed = append(r.passed, name)
		default:
			r.failed = append(r.failed, name)
		}
	}
	return r
}

func (r results) String() string {
	return fmt.Sprintf("%d passed, %d failed", len(r.passed), len(r.failed))
}

func (r results) matching(names *regexp.Regexp) results {
	other := func(name string) bool { return !names.MatchString(name) }
	return results{slices.DeleteFunc(slices.Clone(r.passed), other), slices.DeleteFunc(slices.Clone(r.failed), other)}
}

// requirePassed counts the tests, because Ginkgo also succeeds if a test skips itself.
func (r results) requirePassed(t *testing.T, want int) {
	if isPartial() {
		want = max(1, len(r.passed)+len(r.failed))
	}
	if len(r.passed) != want || len(r.failed) > 0 {
		t.Errorf("%v, want %d passed", r, want)
	}
}
