package batch

import (
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"muster/deploy/e2e"
	"muster/deploy/testbed"
	"muster/isolate/isolatetest"
)

func TestPythonFrameworkSurvivesTheLossOfItsNode_Long(t *testing.T) {
	hasPython := exec.Command("python3", "-c", "import sys; sys.exit(sys.version_info < (3, 15))").Run() == nil
	isolatetest.SkipUnless(t, hasPython, "Python 3.15")
	if e2e.RerunIsolated(t) {
		return
	}
	nodes, laptop := startCluster(t, "a", "b", "c")
	leader := e2e.AwaitLeader(t, nodes)
	e2e.Await(t, "three voters", func() bool {
		members, err := leader.Node.Members(t.Context())
		return err == nil && len(members.Voters()) == 3
	})
	peer := e2e.AllBut(nodes, leader)[0]
	leader.CLI("node", "deactivate", peer.Name)                // a task there would be replaced only after minutes
	lab := addDeployer(laptop, leader, "lab", "--cpus", "0.5") // one item at a time
	e2e.Await(t, "the peer to know the token and the leader's address", func() bool {
		curl := exec.Command("sh", "-c", `curl -s --cacert "$MUSTER_CA" --oauth2-bearer "$MUSTER_TOKEN" "$0"`,
			"https://"+peer.Address+":5050/muster/v1/endpoints")
		curl.Env = append(os.Environ(), lab.env...)
		return strings.Contains(lab.run(curl), leader.Address+":5050")
	})

	queue := exec.Command("python3", e2e.SourcePath("deploy/examples/workqueue/workqueue.py"),
		"--master", peer.Address+":5050", "--image", "box")
	queue.Env = append(os.Environ(), lab.env...)
	queue.Stdin = strings.NewReader("until [ -e /continue ]; do sleep 0.1; done\necho two\necho three\n")
	logFile := filepath.Join(t.TempDir(), "log")
	process, err := testbed.StartProcess(laptop.Host, queue, logFile)
	e2e.NoError(t, err)
	t.Cleanup(process.Kill)
	readLog := func() string {
		text, err := os.ReadFile(logFile)
		e2e.NoError(t, err)
		return string(text)
	}
	t.Cleanup(func() { t.Log(readLog()) })

	// Partitioning the laptop first keeps the end of the daemon from closing the connection, as in a power cut.
	const running = `(workqueue-\w+)[^\n]*(?i:running)`
	lab.await(running, "task", "list")
	first := lab.expect(running, "task", "list")[1]
	laptop.PartitionFrom(netip.MustParseAddr(peer.Address))
	peer.Node.Kill()
	t.Log(lab.run(lab.command("task", "exec", first, "--", "sh", "-c", ": >/continue"))) // the task's end may kill it
	e2e.NoError(t, process.Wait())

	log := readLog()
	if strings.Count(log, "TASK_") != 3 || strings.Count(log, "TASK_FINISHED") != 3 {
		t.Error("the three items did not finish in one attempt each")
	}
	ids := regexp.MustCompile(`subscribed as (\S+)`).FindAllStringSubmatch(log, -1)
	if len(ids) < 2 || ids[0][1] != ids[len(ids)-1][1] {
		t.Errorf("got the subscriptions %q, want a second one with the same ID", ids)
	}
}
