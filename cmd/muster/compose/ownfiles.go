package compose

import (
	"fmt"
	"slices"

	"github.com/spf13/cobra"

	"muster/cmd/muster/compose/translate"
	"muster/node/frameworks/projects"
	"muster/node/frameworks/services/marathon"
	"muster/node/secrets/catalog"
	"muster/offers/mesos"
)

// warnIfMoved warns if a container that Docker would have kept has started on another node. Both states may be nil.
func warnIfMoved(c *cobra.Command, before, after *marathon.App) {
	if before == nil || after == nil || before.ContainerDigest() != after.ContainerDigest() {
		return
	}
	replicas, agents := before.Instances, after.FileAgents()
	if s, stopped := projects.SuspensionOf(before.App); stopped {
		replicas = s.Instances
	}
	left := func(agent string) bool { return !slices.Contains(agents, agent) }
	if after.Running+after.Staged+len(after.Exited) >= replicas &&
		slices.ContainsFunc(before.FileAgents(), left) {
		warnf(c, "%s: a container has moved to another node, and has lost its files outside volumes",
			after.Labels[translate.ServiceLabel])
	}
}

// checkRestartsInPlace fails if a restart would move a container away from its files on an unreachable node.
func checkRestartsInPlace(d *deployed) error {
	for _, a := range d.services {
		if a.IsGlobal() || a.IsResident() || a.Running+len(a.Exited) >= a.Instances {
			continue
		}
		for _, t := range *a.Tasks {
			if t.KeepsFiles && t.State == mesos.TaskState_TASK_UNREACHABLE.String() {
				return fmt.Errorf("%s has a container on %s, which is unreachable: wait for that node, or use "+
					"`muster service restart %[1]s`, which can discard files outside volumes", a.ID, t.Host)
			}
		}
	}
	return nil
}

// warnOfRerun warns that a job gets a new container, whereas Docker would start the previous one again.
func warnOfRerun(c *cobra.Command, j *job) {
	if j.lastRun() != nil {
		warnf(c, "%s: a job runs in a new container, without the files that its last run wrote outside volumes",
			j.Labels[translate.ServiceLabel])
	}
}

// warnOfReplacements warns of the start-first services that restart for a changed secret or config. Their new containers
// start while the old ones still have the files.
func (u *update) warnOfReplacements(item catalog.SetResult) {
	for _, id := range item.Restarts {
		if a := u.current.service(id); a != nil && a.Running > 0 && keepsFiles(a) && a.UpgradeStrategy.MaximumOverCapacity > 0 {
			u.warnOnce(a.Labels[translate.ServiceLabel] + ": files outside volumes are discarded, because the new " +
				"containers start before the old ones stop")
		}
	}
}
