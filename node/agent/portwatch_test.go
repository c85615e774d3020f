package agent

import (
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"muster/isolate"
	"muster/isolate/isolatetest"
	"muster/node/agent/limitation"
	"muster/offers/mesos"
	"muster/offers/resource"
)

// setListeners enables port enforcement and simulates the listening ports of each task.
func (r *rig) setListeners(rules limitation.PortRules, by map[string][]uint16) {
	rules.Enforce = true
	rules.List = func() (limitation.ListeningPorts, error) {
		found := limitation.ListeningPorts{Ports: map[uint64][]uint16{}}
		dirs := map[string]uint64{}
		for task, ports := range by {
			inode := uint64(len(dirs) + 1)
			dirs[string(r.container(task))], found.Ports[inode] = inode, ports
		}
		found.Cgroups = func(dir string) ([]uint64, error) { return []uint64{dirs[filepath.Base(dir)]}, nil }
		return found, nil
	}
	r.cfg.Ports = rules
}

func withPorts(t *mesos.TaskInfo, begin, end uint64) *mesos.TaskInfo {
	t.Resources = append(t.Resources, &mesos.Resource{Name: new("ports"), Type: mesos.Value_RANGES.Enum(),
		Ranges: &mesos.Value_Ranges{Range: []*mesos.Value_Range{{Begin: &begin, End: &end}}}})
	return t
}

func TestTaskOnUnallocatedPortIsKilled(t *testing.T) {
	for name, c := range map[string]struct {
		rules limitation.PortRules
		port  uint16
		ended bool
	}{
		"its own port":                     {limitation.PortRules{}, 31001, false},
		"another port":                     {limitation.PortRules{}, 80, true},
		"another port of the agent":        {limitation.PortRules{Own: true}, 31003, true},
		"a port outside the agent's range": {limitation.PortRules{Own: true}, 80, false},
		"within the range":                 {limitation.PortRules{Range: []resource.Range{{Begin: 70, End: 90}}}, 80, true},
		"outside of the range":             {limitation.PortRules{Range: []resource.Range{{Begin: 70, End: 90}}}, 31003, false},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				r := newRig(t, nil)
				r.setListeners(c.rules, map[string][]uint16{"t": {c.port, c.port}})
				r.ready()
				defer r.end()
				r.launch(frameworkInfo(), withPorts(command("t"), 31001, 31002))
				id := r.container("t")
				time.Sleep(29 * time.Second)
				r.settle()
				r.wantStates("t", starting, runs)
				time.Sleep(2 * time.Second)
				r.settle()
				if !c.ended {
					r.wantStates("t", starting, runs)
					return
				}
				r.wantStates("t", starting, runs, failed)
				s := r.last("t")
				if s.GetReason() != mesos.TaskStatus_REASON_CONTAINER_LIMITATION || !strings.Contains(s.GetMessage(), "unallocated port(s): ") ||
					len(s.GetLimitation().GetResources()) != 1 || s.GetLimitation().GetResources()[0].GetRanges().GetRange()[0].GetBegin() != uint64(c.port) {
					t.Errorf("task status = %v, want a container limitation that lists the unallocated ports", s)
				}
				if !r.driver.Destroyed(id) {
					t.Error("the task's container was not destroyed")
				}
			})
		})
	}
}

func TestTaskInOwnNetworkMayUseAnyPort(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, nil)
		r.setListeners(limitation.PortRules{}, map[string][]uint16{"t": {80}})
		r.ready()
		defer r.end()
		task := command("t")
		task.Container = &mesos.ContainerInfo{Type: mesos.ContainerInfo_MESOS.Enum(), NetworkInfos: []*mesos.NetworkInfo{{Name: new("muster")}}}
		r.launch(frameworkInfo(), task)
		time.Sleep(time.Minute)
		r.settle()
		r.wantStates("t", starting, runs)
	})
}

func TestStatusesIncludeContainerNetworks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, func(isolate.Spec) isolatetest.Behavior {
			return isolatetest.Behavior{Networks: []*mesos.NetworkInfo{{
				Name: new("muster"), IpAddresses: []*mesos.NetworkInfo_IPAddress{{IpAddress: new("172.30.0.9")}},
			}}}
		})
		r.ready()
		task := command("t")
		task.Container = &mesos.ContainerInfo{Type: mesos.ContainerInfo_MESOS.Enum(), NetworkInfos: []*mesos.NetworkInfo{{Name: new("muster")}}}
		r.launch(frameworkInfo(), task)
		addresses := func() (out []string) {
			for _, u := range r.agent.State().Tasks[0].Task.GetStatuses() {
				at := "none"
				for _, n := range u.GetContainerStatus().GetNetworkInfos() {
					at = n.GetIpAddresses()[0].GetIpAddress()
				}
				out = append(out, at)
			}
			return out
		}
		if got := strings.Join(addresses(), " "); got != "none 172.30.0.9" {
			t.Errorf("the statuses reported addresses %q, want \"none 172.30.0.9\"", got)
		}
		r.end()
		r.ready() // restart the daemon
		defer r.end()
		r.exit("t", isolate.Exit{})
		r.settle()
		if got := r.last("t").GetContainerStatus().GetNetworkInfos()[0].GetIpAddresses()[0].GetIpAddress(); got != "172.30.0.9" {
			t.Errorf("the final status has address %s, want 172.30.0.9", got)
		}
	})
}

// A task may exit and be removed after the agent has queried the listening ports, but before it evaluates the result.
// The task's ports must still count as allocated.
func TestPortsOfTaskThatExitsDuringCheckStayAllowed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, nil)
		r.setListeners(limitation.PortRules{}, map[string][]uint16{"t2": {31001}})
		look := r.cfg.Ports.List
		p := r.executor("e")
		r.cfg.Ports.List = func() (limitation.ListeningPorts, error) {
			found, err := look()
			p.sendStatus("t1", finished)
			return found, err
		}
		r.ready()
		defer r.end()
		f, e := frameworkInfo(), executorInfo("e")
		r.runOn(f, true, of(e, withPorts(command("t1"), 31001, 31001)))
		r.runOn(f, false, of(e, command("t2")))
		p.subscribe(nil)
		time.Sleep(31 * time.Second)
		r.settle()
		r.wantStates("t1", finished)
		r.wantStates("t2")
	})
}
