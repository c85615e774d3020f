package executorstream

import (
	"muster/offers/mesos"
	executorv1 "muster/offers/mesos/executor"
)

// Subscribed queues the response to an executor's SUBSCRIBE call.
func (s *Stream) Subscribed(e *executorv1.Event_Subscribed) {
	s.push(&executorv1.Event{Type: executorv1.Event_SUBSCRIBED.Enum(), Subscribed: e})
}

// Launch queues a LAUNCH event for a task.
func (s *Stream) Launch(t *mesos.TaskInfo) {
	s.push(&executorv1.Event{Type: executorv1.Event_LAUNCH.Enum(), Launch: &executorv1.Event_Launch{Task: t}})
}

// LaunchGroup queues a LAUNCH_GROUP event for a task group.
func (s *Stream) LaunchGroup(tasks []*mesos.TaskInfo) {
	s.push(&executorv1.Event{Type: executorv1.Event_LAUNCH_GROUP.Enum(),
		LaunchGroup: &executorv1.Event_LaunchGroup{TaskGroup: &mesos.TaskGroupInfo{Tasks: tasks}}})
}

// Kill queues a KILL event for a task.
func (s *Stream) Kill(task *mesos.TaskID, policy *mesos.KillPolicy) {
	s.push(&executorv1.Event{Type: executorv1.Event_KILL.Enum(), Kill: &executorv1.Event_Kill{TaskId: task, KillPolicy: policy}})
}

// Acknowledge queues the acknowledgement of a status update.
func (s *Stream) Acknowledge(u *mesos.TaskStatus) {
	s.push(&executorv1.Event{Type: executorv1.Event_ACKNOWLEDGED.Enum(),
		Acknowledged: &executorv1.Event_Acknowledged{TaskId: u.GetTaskId(), Uuid: u.GetUuid()}})
}

// Message queues a message from the framework.
func (s *Stream) Message(data []byte) {
	if data == nil {
		data = []byte{} // data is a required protobuf field, so it must not be nil
	}
	s.push(&executorv1.Event{Type: executorv1.Event_MESSAGE.Enum(), Message: &executorv1.Event_Message{Data: data}})
}

// Shutdown queues a SHUTDOWN event, which asks the executor to exit.
func (s *Stream) Shutdown() { s.push(&executorv1.Event{Type: executorv1.Event_SHUTDOWN.Enum()}) }
