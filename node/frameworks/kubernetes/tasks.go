package kubernetes

import (
	"cmp"
	"encoding/json"
	"maps"
	"slices"
	"strings"

	"muster/node/frameworks/kubernetes/protocol"
	"muster/offers/mesos"
	"muster/offers/mesos/scheduler"
)

// A task holds the resources of a pod or a volume. It is stored before it is launched.
type task struct {
	protocol.Task
	ID     string `json:"id"`
	Node   string `json:"node"`
	Agent  string `json:"agent"`
	Amount amount `json:"amount"`
	Limits string `json:"limits,omitempty"` // the pod's limitsKey at the launch

	// Killed is set if muster has killed the task of a pod, and holds the reason. The record is then kept until the pod
	// is gone, even if the task has Exited, so that the pod gets no new task.
	Killed string `json:"killed,omitempty"`
	Exited bool   `json:"exited,omitempty"`

	running bool
}

// newID returns a unique task ID that shows what the task stands for. The name loses its dots, so that the ID cannot be
// mistaken for that of a service's task.
func (s *Scheduler) newID(kind, name string) string {
	return kind + "." + strings.ReplaceAll(name[:min(len(name), 200)], ".", "_") + "." + s.driver.UUID()[:8]
}

func (s *Scheduler) addTask(t *task) {
	s.tasks[t.ID] = t
	s.driver.Write(taskKey+t.ID, t)
	s.attachTask(t)
}

// attachTask makes t a task of its pod or volume.
func (s *Scheduler) attachTask(t *task) {
	if !t.Exited {
		s.driver.Track(t.ID, t.Agent)
	}
	if t.Volume != "" {
		if v := s.volumes[t.Volume]; v != nil && !v.hasLeft(t.Agent) {
			v.task = t
		}
		return
	}
	if p := s.touchPod(t.PodUID); p.task == nil {
		p.task = t
	} else {
		p.extraTasks = append(p.extraTasks, t)
	}
}

func (s *Scheduler) removeTask(t *task) {
	delete(s.tasks, t.ID)
	delete(s.releasing, t.ID)
	s.driver.Write(taskKey+t.ID, nil)
	s.driver.Untrack(t.ID)
	if t.Volume == "" {
		s.touchPod(t.PodUID).detachTask(t)
	} else if v := s.volumes[t.Volume]; v != nil && v.task == t {
		v.task = nil
	}
}

// releaseTask detaches a pod's tasks and makes them finish.
func (s *Scheduler) releaseTask(p *pod) {
	for _, t := range p.tasks() {
		s.releasing[t.ID] = t
	}
	p.task, p.extraTasks = nil, nil
}

// keepTasksOn releases a pod's tasks on other nodes. If one of the rest was killed, it becomes the pod's main task.
func (s *Scheduler) keepTasksOn(p *pod, node string) {
	for _, t := range p.tasks() {
		if t.Node != node {
			p.detachTask(t)
			s.releasing[t.ID] = t
		} else if i := slices.Index(p.extraTasks, t); i >= 0 && t.Killed != "" && p.task.Killed == "" {
			p.task, p.extraTasks[i] = t, p.task
		}
	}
}

// releaseTasks tells the executors which of their tasks have finished.
func (s *Scheduler) releaseTasks() {
	finished := map[string][]string{}
	for _, t := range sorted(s.releasing) {
		if t.Exited {
			s.removeTask(t)
		} else if t.running && s.attempt("finish", t.ID) {
			finished[t.Node] = append(finished[t.Node], t.ID)
			s.driver.Track(t.ID, t.Agent)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(finished)) {
		s.sendMessage(s.nodes[name], protocol.Message{Finished: finished[name]})
	}
}

// over reports whether a task in the given state does not run and will not return.
func over(state mesos.TaskState) bool {
	return state.Terminal() || state == mesos.TaskState_TASK_UNKNOWN || state == mesos.TaskState_TASK_GONE_BY_OPERATOR
}

func (s *Scheduler) handleStatus(status *mesos.TaskStatus) {
	id, state := status.GetTaskId().GetValue(), status.GetState()
	if state == mesos.TaskState_TASK_GONE_BY_OPERATOR {
		defer s.abandonVolumes(status.GetAgentId().GetValue())
	}
	if t := s.tasks[id]; t != nil {
		s.updateTask(t, status)
	} else if n := s.nodeWithID(id); n != nil {
		s.updateNode(n, status)
	} else {
		s.updateStoppedNode(status)
		if !over(state) && state != mesos.TaskState_TASK_UNREACHABLE {
			s.driver.Kill(id, status.GetAgentId().GetValue())
		}
		// A task that is launched just after its node has exited starts the executor again.
		if executor := status.GetExecutorId(); executor != nil && s.nodeWithID(executor.GetValue()) == nil {
			s.shutDownExecutor(executor.GetValue(), status.GetAgentId().GetValue())
		}
		return
	}
	if !over(state) && state != mesos.TaskState_TASK_RUNNING && state != mesos.TaskState_TASK_UNREACHABLE {
		s.driver.Track(id, status.GetAgentId().GetValue()) // keep polling during a transition
	}
}

func (s *Scheduler) updateTask(t *task, status *mesos.TaskStatus) {
	state := status.GetState()
	t.running = state == mesos.TaskState_TASK_RUNNING
	if t.PodUID != "" {
		s.touchPod(t.PodUID)
	}
	killed := t.Killed != "" || state == mesos.TaskState_TASK_KILLING || state == mesos.TaskState_TASK_KILLED ||
		status.GetReason() == mesos.TaskStatus_REASON_CONTAINER_PREEMPTED
	switch {
	case killed && t.PodUID != "":
		t.Killed = cmp.Or(t.Killed, killReason(status))
		if t.Exited = t.Exited || over(state); t.Exited {
			s.driver.Untrack(t.ID)
		}
		s.driver.Write(taskKey+t.ID, t)
	case over(state):
		if v := s.volumes[t.Volume]; v != nil && v.task == t && !killed {
			v.failure.record(s.now, status)
		} else if p := s.pods[t.PodUID]; p != nil && slices.Contains(p.tasks(), t) {
			p.failure.record(s.now, status)
		}
		s.removeTask(t)
	}
}

func killReason(status *mesos.TaskStatus) string {
	if status.GetReason() == mesos.TaskStatus_REASON_AGENT_DRAINING {
		return cmp.Or(status.GetMessage(), "its task was killed while its machine was being drained")
	}
	return cmp.Or(status.GetMessage(), "its task was killed")
}

func (s *Scheduler) shutDownExecutor(id, agent string) {
	s.driver.Call(&scheduler.Call{Type: scheduler.Call_SHUTDOWN.Enum(), Shutdown: &scheduler.Call_Shutdown{
		ExecutorId: &mesos.ExecutorID{Value: &id}, AgentId: &mesos.AgentID{Value: &agent},
	}})
}

func (s *Scheduler) sendMessage(n *node, m protocol.Message) {
	s.driver.Call(&scheduler.Call{Type: scheduler.Call_MESSAGE.Enum(), Message: &scheduler.Call_Message{
		AgentId: &mesos.AgentID{Value: &n.Agent}, ExecutorId: &mesos.ExecutorID{Value: &n.ID}, Data: encode(m),
	}})
}

func (s *Scheduler) handleMessage(e *scheduler.Event_Message) {
	n := s.nodeWithID(e.GetExecutorId().GetValue())
	if n == nil || n.Agent != e.GetAgentId().GetValue() {
		s.shutDownExecutor(e.GetExecutorId().GetValue(), e.GetAgentId().GetValue())
		return
	}
	var m protocol.Message
	if json.Unmarshal(e.GetData(), &m) != nil { // a newer executor may send other messages
		return
	}
	s.observeMirrors(n, m)
	if m.CertificateRequest != nil {
		s.emit(SignCertificates{n.Name, n.Agent, *m.CertificateRequest})
	}
	s.recordVolumeUsage(n, m.VolumeUsage)
}

// SendCertificates completes a SignCertificates effect.
func (s *Scheduler) SendCertificates(node string, c protocol.Certificates) {
	if n := s.nodes[node]; n != nil {
		s.sendMessage(n, protocol.Message{Certificates: &c})
	}
}

func encode(v any) []byte {
	data, err := json.Marshal(v)
	if err != nil {
		panic(err) // the types of package protocol always encode
	}
	return data
}
