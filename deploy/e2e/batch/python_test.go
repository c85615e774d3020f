//go:build release

package batch

import (
	"os"
	"os/exec"
	"regexp"
	"testing"

	"github.com/google/go-containerregistry/pkg/name"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/tarball"

	"muster/deploy/e2e"
	"muster/isolate/isolatetest/registry"
)

// readPins returns the version of Python in an example's Dockerfile, and the requirement that it passes to pip.
func readPins(t *testing.T, example string) (python, requirement string) {
	pins := regexp.MustCompile(`(?s)FROM python:([\d.]+).* (\S+==\S+)`).FindStringSubmatch(readExample(t, example+"/Dockerfile"))
	if pins == nil {
		t.Fatalf("the Dockerfile of %s does not pin Python and a package", example)
	}
	return pins[1], pins[2]
}

// installDaskAndPymesos returns the directory that testdata/dask.sh has filled. Call it before the test loses the
// network.
func installDaskAndPymesos(t *testing.T) string {
	const variable = "MUSTER_TEST_PYTHON"
	if os.Getenv(variable) == "" {
		dir := t.TempDir()
		python, dask := readPins(t, "dask")
		if out, err := exec.Command("sh", "testdata/dask.sh", dir, python, dask).CombinedOutput(); err != nil {
			t.Fatalf("%v: %s", err, out)
		}
		e2e.NoError(t, os.Setenv(variable, dir)) // t.Setenv does not allow a parallel test
	}
	return os.Getenv(variable)
}

const daskClient = `{id: lab.squares, run: {cpus: 0.1, mem: 256, docker: {image: "lab/dask:1"}, args: [python3, -c,
  "import distributed as d, time; c = d.Client('tcp://dask.lab.muster:8786');
  f = c.map(lambda n: time.sleep(1) or n * n, range(80)); print(sum(c.gather(f)), 'on', len(c.nthreads()), 'workers')"]}}`

func TestPymesosAndElasticDask(t *testing.T) {
	dir := installDaskAndPymesos(t)
	if e2e.RerunIsolated(t) {
		return
	}
	nodes, laptop := startCluster(t, "a", "b", "c")
	lab := addDeployer(laptop, nodes[0], "lab", "--isolated", "--cpus", "4")
	lab.await(succeeds, "secret", "set", "/lab/key", "--from-file", writeFile(t, "key", "hidden"))
	lab.start("Serving", "framework", "proxy")
	pymesos := exec.Command("/usr/bin/python3", "testdata/framework.py")
	pymesos.Env = []string{"PYTHONPATH=" + dir + "/pymesos"}
	lab.expectOf("TASK_FINISHED", pymesos)

	layer, err := tarball.LayerFromFile(dir + "/layer.tar")
	e2e.NoError(t, err)
	config := v1.Config{Env: []string{"PATH=/bin:/opt/python/bin"}}
	e2e.NoError(t, tarball.WriteToFile(dir+"/dask.tar", name.MustParseReference("lab/dask:1"), registry.Image(t, config, layer)))
	lab.expect(succeeds, "image", "push", dir+"/dask.tar")
	lab.expect(succeeds, "service", "run", e2e.SourcePath("deploy/examples/dask/dask.yaml"))
	lab.expect(succeeds, "job", "run", writeFile(t, "client.yaml", daskClient))
	lab.expect(succeeds, "job", "start", "lab.squares", "--wait")
	lab.expect("167480 on 3 workers", "job", "logs", "lab.squares")
}
