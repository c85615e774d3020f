//go:build release

package batch

import (
	"fmt"
	"os"
	"os/exec"
	"strings"
	"testing"

	"muster/deploy/e2e"
)

// installPyTorch returns a directory with the Python and the PyTorch of the example's image (5 GB). Call it before the
// test loses the network.
func installPyTorch(t *testing.T) string {
	python, torch := readPins(t, "pytorch")
	dir := e2e.SourcePath("bin/python-" + python + "-" + strings.Replace(torch, "==", "-", 1))
	if _, err := os.Stat(dir + "/bin/torchrun"); err != nil {
		if out, err := exec.Command("sh", "testdata/python.sh", dir, python, torch).CombinedOutput(); err != nil {
			t.Fatalf("%v: %s", err, out)
		}
	}
	return dir
}

// The example runs from the machine's file system, because an image with PyTorch would take minutes to push.
func TestPyTorchFinishesAlthoughARankIsKilled(t *testing.T) {
	dir := installPyTorch(t)
	if e2e.RerunIsolated(t) {
		return
	}
	python := e2e.VisibleToTasks(t, dir) + "/bin/python3"
	app := e2e.VisibleToTasks(t, e2e.SourcePath("deploy/examples/pytorch"))
	nodes, laptop := startCluster(t, "a", "b", "c")
	lab := addDeployer(laptop, nodes[0], "lab", "--allow", "no-image", "--allow", "host-network")
	for killed, network := range []string{"container/bridge", "host"} {
		id := fmt.Sprint("lab.train", killed)
		lab.await(succeeds, "job", "run", writeFile(t, "train.yaml", strings.NewReplacer(
			"lab.train", id, "container/bridge", network,
			`docker: {image: "lab/train:1"}`, "user: nobody\n  env: {GLOO_SOCKET_IFNAME: eth0}",
			"python3 /app", python+" "+app,
		).Replace(readExample(t, "pytorch/train.yaml"))))
		lab.expect(succeeds, "job", "start", id)
		e2e.AwaitFor(t, 4*e2e.Timeout, "all ranks to train", func() bool {
			return strings.Count(lab.run(lab.command("job", "logs", id)), "of 3: step 0") == 3
		})
		var job struct {
			ActiveRuns []struct{ Tasks []struct{ ID string } }
		}
		e2e.ParseJSON(t, nodes[0].CLI("job", "show", id, "-o", "json"), &job)
		nodes[0].CLI("task", "stop", job.ActiveRuns[0].Tasks[killed].ID)
		lab.expect(succeeds, "job", "logs", id, "--follow")
		t.Log(lab.expect(`.*(rank . of 3: y = 3.00x \+ 1.00.*){3}`, "job", "logs", id)[0])
		t.Log(lab.expect(".*", "job", "logs", id, "--stderr")[0])
		t.Log(lab.expect(".*SUCCESS.*", "job", "show", id)[0])
	}
}
