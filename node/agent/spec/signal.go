package spec

import (
	"muster/offers/acl"
	"muster/offers/extension/composelabel"
	"muster/offers/mesos"
)

// SignalMainOnly reports whether only a task's main process gets the stop signal, as in Docker. Otherwise all of its
// processes do, as in Mesos. The shell that runs a service's cmd would not pass the signal on.
func SignalMainOnly(framework *mesos.FrameworkInfo, task *mesos.TaskInfo) bool {
	if composelabel.OfTask(task.GetLabels().GetLabels()).SignalMainOnly {
		return true
	}
	c := task.GetContainer()
	hasImage := c.GetDocker() != nil || c.GetMesos().GetImage() != nil
	return framework.GetPrincipal() == acl.BuiltInPrincipal && hasImage && !task.GetCommand().GetShell()
}
