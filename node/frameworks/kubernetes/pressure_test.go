package kubernetes

import (
	"strings"
	"testing"

	"muster/node/frameworks/kubernetes/object"
	"muster/offers/mesos"
)

func TestDiskPressureNamesTheVolumeThatItsOwnNodeReports(t *testing.T) {
	n, o := &node{Name: "n", Agent: "a", state: mesos.TaskState_TASK_RUNNING}, &object.Node{}
	o.Status.Conditions = []object.Condition{{Type: "DiskPressure", Status: "True"}}
	c := &object.Claim{Meta: object.Meta{Namespace: "default", Name: "data", UID: "1"}}
	c.Spec.Resources.Requests.Storage = 100 << 20
	s := &Scheduler{
		objects: newObjects(), nodes: map[string]*node{"n": n},
		volumes: map[string]*volume{"pvc-1": {Name: "pvc-1", Claim: c.Ref(), Node: "n", Agent: "a"}},
	}
	s.nodeObjects["n"], s.claims["default/data"] = o, c
	s.recordVolumeUsage(n, map[string]int64{"pvc-1": 400 << 20, "unknown": 1})
	s.recordVolumeUsage(&node{Agent: "other"}, map[string]int64{"pvc-1": 900 << 20})
	got := strings.Join(s.pressureProblems(), "\n")
	for _, want := range []string{"node n has DiskPressure", "claim default/data uses 400 MiB on node n"} {
		if !strings.Contains(got, want) {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestNodeCannotRaiseTheRequestOfAPod(t *testing.T) {
	p := &pod{Pod: &object.Pod{}}
	p.Spec.Containers = []object.Container{{Resources: object.Resources{Requests: object.ResourceList{CPU: 1}}}}
	p.Status.Conditions = []object.Condition{{Type: "PodResizePending", Status: "True"}}
	p.Status.Containers = []object.ContainerStatus{{Allocated: object.ResourceList{CPU: 100}}}
	if got := p.request()[cpus]; got != 1000 {
		t.Errorf("got %d thousandths of a CPU, want 1000", got)
	}
}
