package tenant

import (
	"cmp"
	"path"
	"regexp"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"muster/offers/acl"
	"muster/offers/extension/pool"
	"muster/offers/extension/tasklabel"
	"muster/offers/mesos"
)

// WithDefaults returns a copy of a framework's operation in which the tasks have the group's defaults, so that
// frameworks need not know about groups. nodePool is the pool of the agent.
func (rules Rules) WithDefaults(op *mesos.Offer_Operation, nodePool string) *mesos.Offer_Operation {
	op = proto.CloneOf(op)
	if e := op.GetLaunchGroup().GetExecutor(); e != nil {
		e.Container = rules.withDefaultNetwork(e.Container)
	}
	for _, t := range op.Launched() {
		if op.GetType() == mesos.Offer_Operation_LAUNCH {
			t.Container = rules.withDefaultNetwork(t.Container)
		}
		if t.Command != nil && t.Command.User == nil && imageOf(t) == "" {
			t.Command.User = new(acl.UnprivilegedUser)
		}
		if pool.OfTask(nil, t.Labels) == nil {
			t.Labels = withLabel(t.Labels, pool.Label, nodePool)
		}
		if t.Discovery == nil { // the network map ignores the events of other tasks
			t.Discovery = &mesos.DiscoveryInfo{Visibility: mesos.DiscoveryInfo_FRAMEWORK.Enum()}
		}
	}
	return op
}

// withDefaultNetwork puts a container that names no network on the bridge, unless the group may use the host network.
// It never returns nil, because the node would then apply its default_container_info.
func (rules Rules) withDefaultNetwork(c *mesos.ContainerInfo) *mesos.ContainerInfo {
	c = cmp.Or(c, &mesos.ContainerInfo{Type: mesos.ContainerInfo_MESOS.Enum()})
	switch {
	case rules.allows(HostNetwork) || len(c.NetworkInfos) > 0:
	case c.Docker == nil:
		c.NetworkInfos = []*mesos.NetworkInfo{{Name: new(bridgeNetwork)}}
	case c.Docker.Network == nil:
		c.Docker.Network = mesos.ContainerInfo_DockerInfo_BRIDGE.Enum()
	}
	return c
}

// CheckLaunch applies CheckTask to the task of a group's framework. It also denies what no definition of a service can
// express, because CheckTask does not expect that. pod is the executor of a task group, or nil.
func (rules Rules) CheckLaunch(t *mesos.TaskInfo, pod *mesos.ExecutorInfo) error {
	r := Review{Rules: rules}
	r.CheckTask(t, pod)
	r.CheckPushedImage(imageOf(t))
	r.walkFields("", t.ProtoReflect(), r.checkPart)
	r.DenyIf(IsReservedTaskID(t.GetTaskId().GetValue()), "taskId: the form of a service's or job's task ID")
	for _, c := range []*mesos.CommandInfo{t.GetHealthCheck().GetCommand(), t.GetCheck().GetCommand().GetCommand()} {
		if c != nil {
			r.checkCommand("check.", c, imageOf(t), cmp.Or(c.GetUser(), t.GetCommand().GetUser()))
		}
	}
	if pod != nil {
		r.walkFields("executor.", pod.ProtoReflect(), r.checkPart)
		r.DenyIf(imageOf(&mesos.TaskInfo{Container: pod.GetContainer()}) != "", "executor.container: an image")
		r.DenyIf(len(t.GetContainer().GetNetworkInfos()) > 0, "container.networkInfos in a task group (set the executor's)")
	}
	r.checkBounded(t)
	return r.Err()
}

// checkPart checks a message anywhere in a task or executor.
func (r *Review) checkPart(prefix string, m proto.Message) {
	switch m := m.(type) {
	case *mesos.ContainerInfo: // the node would ignore a part on which CheckTask relies
		isDocker := m.GetType() == mesos.ContainerInfo_DOCKER
		r.DenyIf(isDocker != (m.Docker != nil) || isDocker && m.Mesos != nil, "%stype: %s with other settings",
			prefix, m.GetType())
		r.DenyIf(isDocker && m.Docker.GetNetwork() == mesos.ContainerInfo_DockerInfo_HOST && len(m.NetworkInfos) > 0,
			"%snetworkInfos with Docker's network HOST", prefix)
	case *mesos.Image:
		r.DenyIf(m.GetType() != mesos.Image_DOCKER, "%stype: %s", prefix, m.GetType())
	case *mesos.Volume_Source_SandboxPath:
		r.DenyIf(path.IsAbs(m.GetPath()) || hasParentComponent(m.GetPath()), "%spath: %.80q", prefix, m.GetPath())
	case *mesos.Label:
		r.DenyIf(isReservedLabel(m), "labels: %.80q, which is reserved for muster", m.GetKey())
	}
}

func isReservedLabel(l *mesos.Label) bool {
	key := l.GetKey()
	harmless := key == pool.Label || key == tasklabel.CPUClass || (key == "muster.stateful" && l.GetValue() == "false")
	return !harmless && (strings.HasPrefix(key, "muster.") || strings.HasPrefix(key, "MUSTER_"))
}

// checkBounded denies a task without a limit for CPUs or memory, if the group's quota has one.
func (r *Review) checkBounded(t *mesos.TaskInfo) {
	for _, name := range []string{"cpus", "mem"} {
		_, inQuota := r.Quota[name]
		requested := slices.ContainsFunc(t.GetResources(), func(r *mesos.Resource) bool {
			return r.GetName() == name && milli(r.GetScalar().GetValue()) > 0
		})
		finite := t.GetLimits()[name].GetValue() < maxAmount
		r.DenyIf(inQuota && !(requested && finite), "resources: no limit for %s, although the group has a quota", name)
	}
}

var reservedTaskID = regexp.MustCompile(`\.instance-|_[0-9]{14}[[:alnum:]]{5}\.`)

// IsReservedTaskID reports whether an ID has the form of a service's or job's, which groups' frameworks may not use.
func IsReservedTaskID(id string) bool { return reservedTaskID.MatchString(id) }
