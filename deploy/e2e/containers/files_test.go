package containers

import (
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	"muster/deploy/e2e"
	"muster/node/client"
	"muster/offers/mesos"
)

// With a disk headroom of 100%, sandboxes of finished tasks are deleted and those of running tasks are kept.
func TestSandboxesAreDeletedUnderDiskPressure(t *testing.T) {
	t.Parallel()
	c := e2e.StartCluster(t, 1)
	d := c.Nodes[0]
	d.RestartWith("--gc-disk-headroom", "1", "--disk-watch-interval", "100ms")
	c.AwaitLeader()
	f := e2e.Subscribe(t, d, client.JSON, nil)
	f.RunTask("stays", "sleep 1000")
	kept := d.Sandbox(f.ID(), "stays")
	f.LaunchOne("goes", "echo done")
	f.AwaitState(mesos.TaskState_TASK_FINISHED, "goes")
	e2e.Await(t, "the finished task's sandbox to be removed", func() bool {
		found, err := filepath.Glob(filepath.Join(d.Dir, "agent", "slaves", "*", "frameworks", f.ID(), "executors", "goes"))
		return err == nil && len(found) == 0
	})
	if _, err := os.Stat(filepath.Join(kept, "stdout")); err != nil {
		t.Error(err)
	}
	e2e.Await(t, "the metrics to count the removed sandbox", func() bool {
		n, err := d.Metric(t.Context(), "gc/path_removals_succeeded")
		return err == nil && n == 1
	})
}

// A task that exceeds its disk quota is killed. A task within its quota keeps running, and its usage is reported.
func TestTaskOverDiskQuotaIsKilled(t *testing.T) {
	t.Parallel()
	c := e2e.StartCluster(t, 1)
	d := c.Nodes[0]
	d.RestartWith("--enforce-container-disk-quota", "--container-disk-watch-interval", "100ms")
	c.AwaitLeader()
	f := e2e.Subscribe(t, d, client.JSON, nil)
	with := func(info *mesos.TaskInfo) {
		disk := proto.CloneOf(info.GetResources()[0])
		disk.Name, disk.Scalar = new("disk"), &mesos.Value_Scalar{Value: proto.Float64(8)}
		info.Resources = append(info.Resources, disk)
	}
	f.RunTask("modest", "head -c 4194304 /dev/urandom > f; sleep 1000", with)
	f.LaunchOne("hog", "head -c 16777216 /dev/urandom > f; sleep 1000", with)
	f.AwaitState(mesos.TaskState_TASK_FAILED, "hog")
	s := f.Status("hog")
	if s.GetReason() != mesos.TaskStatus_REASON_CONTAINER_LIMITATION_DISK || !strings.Contains(s.GetMessage(), "exceeds quota (8 MB)") ||
		len(s.GetLimitation().GetResources()) != 1 || s.GetLimitation().GetResources()[0].GetScalar().GetValue() != 8 {
		t.Errorf("%v", s)
	}
	e2e.Await(t, "a task's disk usage", func() bool {
		var list []struct {
			Statistics struct {
				Used  uint64 `json:"disk_used_bytes"`
				Limit uint64 `json:"disk_limit_bytes"`
			}
		}
		_, text := e2e.Get(t, d.AgentURL()+"/monitor/statistics")
		return json.Unmarshal([]byte(text), &list) == nil && len(list) == 1 && list[0].Statistics.Used >= 4<<20 && list[0].Statistics.Used < 5<<20 && list[0].Statistics.Limit == 8<<20
	})
}
