package services

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"muster/node/frameworks/agents"
	"muster/node/frameworks/definition"
	"muster/offers/mesos"
	"muster/offers/mesos/scheduler"
	"muster/offers/registry"
)

// doMode runs the scenario commands for service modes. It reports whether it knows the command.
func (w *world) doMode(words []string) bool {
	var err error
	switch words[0] {
	case "nodes": // nodes HOST[=STATE]…: sets the agents in the replicated state
		w.setAgents(words[1:])
	case "promote": // promote ID [force]
		_, err = w.s.Promote(w.now, words[1], len(words) > 2)
	case "pause": // pause ID
		_, err = w.s.PauseRollout(w.now, words[1])
	case "resume": // resume ID
		_, err = w.s.ResumeRollout(w.now, words[1])
	case "abandon": // abandon ID: rolls back to the stable version
		st, _, _ := w.s.Service(w.now, words[1])
		versions := w.s.Versions(words[1])
		at := slices.IndexFunc(versions, func(a *definition.App) bool { return a.Version == st.CanaryStatus.StableVersion })
		w.apply(Change{words[1]: versions[at]}, true, nil)
	case "rebalance": // rebalance ID
		err = w.s.Rebalance(w.now, words[1])
	case "usage": // usage TASK=CPUS…: reports a measurement
		usage := map[string]Usage{}
		for _, word := range words[1:] {
			name, text, _ := strings.Cut(word, "=")
			cpus, err := strconv.ParseFloat(text, 64)
			if err != nil {
				w.t.Fatal(err)
			}
			usage[w.ids[name]] = Usage{CPUs: cpus}
		}
		w.s.Autoscale(w.now, usage)
	case "demands": // demands TASK=INSTANCES|ERROR…: reports the demands of tasks
		usage := map[string]Usage{}
		for _, word := range words[1:] {
			name, text, _ := strings.Cut(word, "=")
			demand := ReportedDemand{Error: text}
			if n, err := strconv.ParseFloat(text, 64); err == nil {
				demand = ReportedDemand{Instances: n}
			}
			usage[w.ids[name]] = Usage{Demand: &demand}
		}
		w.s.Autoscale(w.now, usage)
	case "modes": // modes ID: prints the state of the service's modes and the command of each instance
		w.showModes(words[1])
	default:
		return false
	}
	if err != nil {
		w.printf("%v", err)
	}
	return true
}

func (w *world) setAgents(hosts []string) {
	w.members = nil
	for _, word := range hosts {
		host, state, _ := strings.Cut(word, "=")
		a := &registry.Agent{
			Info:   &mesos.AgentInfo{Id: &mesos.AgentID{Value: new("agent-" + host)}, Hostname: &host},
			Status: registry.Agent_ADMITTED.Enum(), Deactivated: new(agents.State(state) == agents.Deactivated),
		}
		switch agents.State(state) {
		case agents.Unreachable:
			a.Status = registry.Agent_UNREACHABLE.Enum()
		case agents.Draining:
			a.DrainInfo = &mesos.DrainInfo{}
		}
		w.members = append(w.members, a)
	}
}

func (w *world) showModes(id string) {
	st, _, _ := w.s.Service(w.now, id)
	var instances []string
	for _, i := range st.Instances {
		instances = append(instances, fmt.Sprintf("%s %q", w.names[i.Task], w.infos[w.names[i.Task]].(*mesos.TaskInfo).GetCommand().GetValue()))
	}
	w.printf("%d wanted, %d versions, deploying: %t, rebalancing: %t",
		st.App.Instances, len(w.s.Versions(id)), st.Deployment != "", st.Rebalancing)
	w.printf("%s", cmp.Or(strings.Join(instances, ", "), "no instances"))
	if len(st.Exited) > 0 {
		w.printf("%v", st.Exited)
	}
	if s := st.GlobalStatus; s != nil {
		w.printf("%s", s.Message)
	}
	if s := st.CanaryStatus; s != nil {
		w.printf("%s", s.Message)
	}
	if s := st.AutoscaleStatus; s != nil {
		w.printf("%s", s.Message)
	}
	for _, p := range w.s.Degraded() {
		w.printf("degraded: %s %s", p.ID, p.Reason)
	}
}

func TestAutoscalerTreatsMissingMeasurementsConservatively(t *testing.T) {
	policy := &definition.Autoscale{Min: 1, Max: 100, CPU: 0.5, Mem: 0.8}
	for _, c := range []struct {
		name          string
		load          load
		current, want int
	}{
		{"at the target", load{cpu: 2, measured: 4}, 4, 4},
		{"within the tolerance above", load{cpu: 2.18, measured: 4}, 4, 4},
		{"within the tolerance below", load{cpu: 9.1, measured: 20}, 20, 20},
		{"overloaded", load{cpu: 4, measured: 4}, 4, 8},
		{"idle", load{cpu: 0.4, measured: 4}, 4, 1},
		{"memory needs more than CPU", load{cpu: 0.4, mem: 3.9, measured: 4}, 4, 5},
		{"starting instances will take the load", load{cpu: 2, measured: 2}, 4, 4},
		{"missing instances may be busy", load{cpu: 0, measured: 2}, 4, 4},
		{"one of many is missing", load{cpu: 0, measured: 9}, 10, 2},
		{"nothing measured", load{}, 4, 4},
	} {
		if got, why := c.load.wanted(policy, c.current); got != c.want {
			t.Errorf("%s: got %d instances (%s), want %d", c.name, got, why, c.want)
		}
	}
}

func TestAutoscalerDoesNotFollowAnOscillatingLoad(t *testing.T) {
	policy := &definition.Autoscale{Min: 1, Max: 100, CPU: 0.5, ScaleDownDelay: 300}
	var as autoscaler
	now, current, changes := time.Unix(0, 0), 2, 0
	for step := range 360 {
		total := []float64{4, 0.5}[step/12%2] // two busy minutes, then two quiet ones
		wanted, _ := load{cpu: total, measured: current}.wanted(policy, current)
		if next := as.stabilize(now, policy, current, wanted); next != current {
			current, changes = next, changes+1
		}
		now = now.Add(UsageInterval)
	}
	if current != 8 || changes != 2 {
		t.Errorf("got %d instances after %d changes, want 8 after 2", current, changes)
	}
}

// observePolls reports whether the timers of the next minute read the agents, and whether they request the usage.
func (w *world) observePolls() (pollsAgents, pollsUsage bool) {
	w.cluster.Agents = func() []*registry.Agent {
		pollsAgents = true
		return w.members
	}
	w.now = w.now.Add(time.Minute)
	w.s.timers.FireDue(w.now)
	_, _, events := w.s.TakeOutput()
	return pollsAgents, slices.ContainsFunc(events, func(e Event) bool { return e.Type == UsageWanted })
}

func TestServicesWithoutModesSetNoPollTimers(t *testing.T) {
	w := newWorld(t)
	w.play(`> nodes a
> run :: {"id":"/a","cmd":"x","mode":"global"} ;; {"id":"/b","cmd":"x","autoscale":{"max":2,"cpu":0.5}}`)
	if pollsAgents, pollsUsage := w.observePolls(); !pollsAgents || !pollsUsage {
		t.Error("the services are not polled")
	}
	w.play(`> run force :: {"id":"/a","cmd":"x"} ;; {"id":"/b","cmd":"x"}`)
	if pollsAgents, pollsUsage := w.observePolls(); pollsAgents || pollsUsage {
		t.Error("polling continues although no service needs it")
	}
}

// BenchmarkGlobalRollout starts and then updates a global service. The time per node should not grow with the nodes.
func BenchmarkGlobalRollout(b *testing.B) {
	for _, nodes := range []int{500, 5000} {
		b.Run(strconv.Itoa(nodes), func(b *testing.B) {
			var hosts []string
			for n := range nodes {
				hosts = append(hosts, fmt.Sprintf("n%05d", n))
			}
			for b.Loop() {
				w := newWorld(b)
				w.setAgents(hosts)
				for _, cmd := range []string{"one", "two"} {
					w.define(false, `{"id":"/a","mode":"global","cpus":0.1,"cmd":"`+cmd+`"}`)
					w.rollOut("/a")
				}
			}
			b.ReportMetric(float64(b.Elapsed().Microseconds())/float64(b.N*nodes), "µs/node")
		})
	}
}

// rollOut plays the agents of a global service until its deployment has finished. Each update is a separate event.
func (w *world) rollOut(id string) {
	for sv := w.s.services[id]; sv.deployment != nil; w.do("wait 1s") {
		var hosts []string
		for _, agent := range slices.Sorted(maps.Keys(sv.global.waiting)) {
			hosts = append(hosts, strings.TrimPrefix(agent, "agent-"))
		}
		if len(hosts) > 0 {
			w.offer([]string{"offer", strings.Join(hosts, ","), "cpus:1;mem:1024;ports:[31000-32000]"})
		}
		for _, i := range sv.sortedInstances() {
			state := mesos.TaskState_TASK_RUNNING
			if !i.Killed.IsZero() {
				state = mesos.TaskState_TASK_KILLED
			}
			if !i.Dormant && i.State != state.String() {
				w.handle(&scheduler.Event{Type: scheduler.Event_UPDATE.Enum(), Update: &scheduler.Event_Update{
					Status: &mesos.TaskStatus{TaskId: taskID(i.Task), State: &state},
				}})
			}
		}
		w.s.TakeOutput()
	}
}

func TestAutomaticPromotionWaitsForAllCanaries(t *testing.T) {
	const offer = "> offer a,b cpus:8;mem:4096;ports:[31000-32000]\n"
	w := newWorld(t)
	w.play(`> run :: {"id":"/web","cmd":"one","instances":3}
` + offer + `> is web#1 web#2 web#3 RUNNING
> change /web :: {"cmd":"two","upgradeStrategy":{"canary":2,"autoPromote":true}}
` + offer + "> is web#4 RUNNING\n> wait 30s\n")
	if !w.s.services["/web"].inCanary() {
		t.Fatal("the update was promoted with one of two canaries ready")
	}
	if w.play("> is web#5 RUNNING\n> wait 30s\n"); w.s.services["/web"].inCanary() {
		t.Error("the update was not promoted with both canaries ready")
	}
}
