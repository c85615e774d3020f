package e2e

import (
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	"muster/node/client"
	"muster/offers/mesos"
)

// With a disk headroom of 100%, sandboxes of finished tasks are deleted and those of running tasks are kept.
func TestSandboxesAreDeletedUnderDiskPressure(t *testing.T) {
	c := newCluster(t, 1)
	d := c.nodes[0]
	d.restartWith("--gc-disk-headroom", "1", "--disk-watch-interval", "100ms")
	c.settled()
	f := subscribe(t, d, client.JSON, nil)
	f.begin("stays", "sleep 1000")
	kept := d.sandbox(f.id(), "stays")
	f.launchOne("goes", "echo done")
	f.in(mesos.TaskState_TASK_FINISHED, "goes")
	await(t, "the finished task's sandbox to be removed", func() bool {
		found, err := filepath.Glob(filepath.Join(d.Dir, "agent", "slaves", "*", "frameworks", f.id(), "executors", "goes"))
		return err == nil && len(found) == 0
	})
	if _, err := os.Stat(filepath.Join(kept, "stdout")); err != nil {
		t.Error(err)
	}
	await(t, "the metrics to count the removed sandbox", func() bool {
		n, err := d.Metric(t.Context(), "gc/path_removals_succeeded")
		return err == nil && n == 1
	})
}

// A task that exceeds its disk quota is killed. A task within its quota keeps running, and its usage is reported.
func TestTaskOverDiskQuotaIsKilled(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 1)
	d := c.nodes[0]
	d.restartWith("--enforce-container-disk-quota", "--container-disk-watch-interval", "100ms")
	c.settled()
	f := subscribe(t, d, client.JSON, nil)
	with := func(info *mesos.TaskInfo) {
		disk := proto.CloneOf(info.GetResources()[0])
		disk.Name, disk.Scalar = proto.String("disk"), &mesos.Value_Scalar{Value: proto.Float64(8)}
		info.Resources = append(info.Resources, disk)
	}
	f.begin("modest", "head -c 4194304 /dev/urandom > f; sleep 1000", with)
	f.launchOne("hog", "head -c 16777216 /dev/urandom > f; sleep 1000", with)
	f.in(mesos.TaskState_TASK_FAILED, "hog")
	s := f.status("hog")
	if s.GetReason() != mesos.TaskStatus_REASON_CONTAINER_LIMITATION_DISK || !strings.Contains(s.GetMessage(), "exceeds quota (8 MB)") ||
		len(s.GetLimitation().GetResources()) != 1 || s.GetLimitation().GetResources()[0].GetScalar().GetValue() != 8 {
		t.Errorf("%v", s)
	}
	await(t, "a task's disk usage", func() bool {
		var list []struct {
			Statistics struct {
				Used  uint64 `json:"disk_used_bytes"`
				Limit uint64 `json:"disk_limit_bytes"`
			}
		}
		_, text := get(t, "http://"+d.AgentAPI()+"/monitor/statistics")
		return json.Unmarshal([]byte(text), &list) == nil && len(list) == 1 && list[0].Statistics.Used >= 4<<20 && list[0].Statistics.Used < 5<<20 && list[0].Statistics.Limit == 8<<20
	})
}
