//go:build release

package usage

import (
	_ "embed"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"muster/deploy/e2e"
	"muster/deploy/testbed"
	"muster/node/frameworks/savings"
)

//go:embed testdata/train.py
var trainingProgram []byte

// An ordinary job takes the CPUs of a revocable one ten times. The test is not parallel, because revocable tasks yield
// to those of other tests.
func TestCheckpointingJobLosesNoProgressInTenEvictions(t *testing.T) {
	const evictions = 10
	dir := t.TempDir()
	leader := e2e.StartClusterWith(t, testbed.Config{
		Resources: "cpus:2;mem:512",
		Args:      []string{"--oversubscription", "auto", yieldOnlyToTasks, "--host-path-volumes", dir + ":rw"},
	}).AwaitLeader()
	muster := func(args ...string) []byte { return leader.CLI(append(args, "--api", leader.API())...) }
	define := func(job string) {
		file := filepath.Join(t.TempDir(), "job.yaml")
		e2e.NoError(t, os.WriteFile(file, []byte(job), 0o644))
		muster("job", "run", file)
	}
	for name, content := range map[string][]byte{"train.py": trainingProgram, "log": nil} {
		e2e.NoError(t, os.WriteFile(filepath.Join(dir, name), content, 0o644))
	}
	define(fmt.Sprintf(`id: train
run: {cmd: exec /usr/bin/python3 data/train.py data, cpus: 0.5, mem: 64, revocable: true, taskKillGracePeriodSeconds: 30,
  volumes: [{containerPath: data, hostPath: %q, mode: RW}]}`, dir))
	define("id: urgent\nrun: {cmd: exec sleep 1000, cpus: 2, mem: 32}")
	awaitStart := func(n int) (log string) {
		e2e.Await(t, fmt.Sprint("a step after start ", n), func() bool {
			text, err := os.ReadFile(filepath.Join(dir, "log"))
			e2e.NoError(t, err)
			log = string(text)
			return strings.Count(log, "start") == n && !strings.HasSuffix(log, "start\n")
		})
		return log
	}

	muster("job", "start", "train")
	for n := 1; n <= evictions; n++ {
		awaitStart(n)
		muster("job", "start", "urgent")
		e2e.Await(t, "the eviction", func() bool {
			return strings.Contains(string(muster("job", "show", "train")), "INITIAL")
		})
		muster("job", "stop", "urgent")
	}
	for i, step := range strings.Fields(strings.ReplaceAll(awaitStart(evictions+1), "start", "")) {
		if step != fmt.Sprint(i+1) {
			t.Fatalf("step %s followed step %d", step, i)
		}
	}
	for _, command := range [][]string{{"job", "show", "train"}, {"cluster", "savings"}} {
		e2e.Await(t, fmt.Sprint(command, " to report the evictions"), func() bool {
			var report struct{ Evictions savings.Evictions }
			e2e.ParseJSON(t, muster(append(command, "-o", "json")...), &report)
			return report.Evictions.Count == evictions && report.Evictions.LostCPUHours > 0
		})
		t.Logf("%s", muster(command...))
	}
}
