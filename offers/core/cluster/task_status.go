package cluster

import (
	"muster/offers/lib/shorten"
	"muster/offers/mesos"
	"muster/offers/mesos/scheduler"
)

// NewTaskStatus returns a task status with SOURCE_MASTER. It has no UUID because it is not retried and needs no
// acknowledgement. An empty agent or executor ID leaves that field unset.
func (c *Cluster) NewTaskStatus(task, agent, executor string, s mesos.TaskState, r mesos.TaskStatus_Reason, text string) *mesos.TaskStatus {
	st := &mesos.TaskStatus{
		TaskId:    TaskID(task),
		State:     s.Enum(),
		Message:   new(Truncate(text)),
		Source:    mesos.TaskStatus_SOURCE_MASTER.Enum(),
		Reason:    r.Enum(),
		Timestamp: new(UnixSeconds(c.Now)),
	}
	if agent != "" {
		st.AgentId = AgentID(agent)
	}
	if executor != "" {
		st.ExecutorId = ExecutorID(executor)
	}
	return st
}

// MaxText is the maximum length of the message in a task or operation status, in bytes. The limit is needed because a
// message may quote a framework's input, and may be repeated for thousands of tasks.
const MaxText = 4096

func Truncate(text string) string {
	return shorten.Text(text, MaxText)
}

// SendStatus sends a task status update to a framework.
func (c *Cluster) SendStatus(f *Framework, s *mesos.TaskStatus) {
	c.SendEvent(f, updateEvent(f, s))
	c.RecordStatusSent(f, s.GetTaskId().GetValue())
}

func updateEvent(f *Framework, s *mesos.TaskStatus) *scheduler.Event {
	return &scheduler.Event{
		Type: scheduler.Event_UPDATE.Enum(), Update: &scheduler.Event_Update{Status: f.Caps.TaskStatus(s)},
	}
}
