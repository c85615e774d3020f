package top

import (
	"bytes"
	"strings"
	"testing"

	"muster/cmd/muster/output"
	"muster/node/apitypes"
	"muster/offers/mesos"
	"muster/offers/mesos/master"
	"muster/offers/resource"
)

func example(t *testing.T) *ClusterUsage {
	has := func(s string) []*mesos.Resource {
		set, err := resource.Parse(s)
		if err != nil {
			t.Fatal(err)
		}
		return set.Proto()
	}
	loaded := &apitypes.MachineUsage{CPUs: 2, CPUsUsed: 1.9, Mem: 4, MemUsed: 1} // by processes that are not tasks
	return aggregateUsage(
		apitypes.NodesView{Cluster: "c", Nodes: []apitypes.NodeView{{Name: "idle", AgentID: "S0"}, {Name: "busy", AgentID: "S1"}, {Name: "away"}}},
		apitypes.NodeResponses[apitypes.UsageView]{
			Nodes: []apitypes.UsageView{{Node: "idle", Machine: loaded}, {Node: "busy", Tasks: []apitypes.TaskUsage{
				{TaskID: "large", CPUs: 0.5, CPUsAllocated: 2, MemWorkingSet: 300 << 20, MemAllocated: 512 << 20},
				{TaskID: "pod", CPUs: 1, CPUsAllocated: 1, MemWorkingSet: 10 << 20, MemAllocated: 32 << 20},
				{TaskID: "part", Pod: "pod", CPUs: 1, MemWorkingSet: 10 << 20},
			}}},
			Unreachable: []apitypes.UnreachableNode{{Node: "away", Reason: "node away is silent"}},
		},
		&master.Response_GetAgents{Agents: []*master.Response_GetAgents_Agent{{
			AgentInfo: &mesos.AgentInfo{Id: &mesos.AgentID{Value: new("S1")}}, TotalResources: has("cpus:8;mem:4096"), AllocatedResources: has("cpus:3;mem:544"),
		}}})
}

func lines(u *ClusterUsage, height int) []string {
	var out bytes.Buffer
	u.show(&output.Printer{W: &out}, height)
	var all []string
	for line := range strings.Lines(out.String()) {
		all = append(all, strings.Join(strings.Fields(line), " "))
	}
	return all
}

func TestSortPutsHighestUsageFirst(t *testing.T) {
	u := example(t)
	u.sort(byCPU)
	want := `NODE TASKS CPUS USED ALLOCATED OF MEM USED ALLOCATED OF MACHINE
busy 2 1.50 3.00 8.00 310 MiB 544 MiB 4.0 GiB -
away 0 0.00 0.00 0.00 0 B 0 B 0 B -
idle 0 0.00 0.00 0.00 0 B 0 B 0 B 95% CPU, 25% mem

TASK NODE CPUS USED ALLOCATED MEM USED ALLOCATED FRAMEWORK
pod busy 1.00 1.00 10 MiB 32 MiB
large busy 0.50 2.00 300 MiB 512 MiB
node away is silent`
	if got := strings.Join(lines(u, 0), "\n"); got != want {
		t.Errorf("%s\nwant\n%s", got, want)
	}
	for by, first := range map[order]string{byMem: "large", byName: "large"} {
		if u.sort(by); u.Tasks[0].Task != first {
			t.Errorf("sorted by %s, the first task is %s, want %s", by, u.Tasks[0].Task, first)
		}
	}
}

func TestDisplayFitsScreen(t *testing.T) {
	u := example(t)
	for range 50 {
		u.Tasks = append(u.Tasks, TaskUsage{Task: "t"})
	}
	for height := 8; height < 70; height++ {
		if n := len(lines(u, height)); n > height || height < 60 && n < height-1 {
			t.Errorf("rendered %d lines, want them to fill but not exceed the screen height of %d", n, height)
		}
	}
	if got := string(frame([]byte("one line\ntwo\nthree\n"), 5, 3)); got != home+"one l"+lineEnd+"two\x1b[K"+clearEnd {
		t.Errorf("%q", got)
	}
}
