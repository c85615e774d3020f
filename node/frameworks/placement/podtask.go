package placement

import (
	"cmp"

	"google.golang.org/protobuf/proto"

	"muster/node/frameworks/definition"
	"muster/offers/mesos"
	"muster/offers/resource"
)

// podLaunch launches an instance of a pod as a task group. The pod's containers are nested in the default executor's
// container, which holds the network and the persistent volumes. Marathon: mesos/TaskGroupBuilder.scala.
func podLaunch(a *definition.App, i *Instance, held []*mesos.Resource, hostPorts resource.Set) *mesos.Offer_Operation {
	group, ports, first := &mesos.TaskGroupInfo{}, taskPorts(a, i), 0
	for n, c := range a.Pod.Containers {
		end := first + len(c.Endpoints)
		t := memberInfo(a, i, n, ports)
		t.Discovery = discovery(a, ports[first:end])
		t.Resources, held = split(held, c.Resources)
		t.Resources = append(t.Resources, portsOf(hostPorts, i.Ports[first:end]).Proto()...)
		group.Tasks, first = append(group.Tasks, t), end
	}
	e := &mesos.ExecutorInfo{
		Type: mesos.ExecutorInfo_DEFAULT.Enum(), ExecutorId: &mesos.ExecutorID{Value: &i.Executor},
		Resources: held, Labels: labels(withCPUClass(a.Labels, a.CPUClass)),
	}
	if a.NetworkMode() != definition.HostNetwork || a.Pod.LinuxInfo != nil {
		e.Container = &mesos.ContainerInfo{
			Type: mesos.ContainerInfo_MESOS.Enum(), NetworkInfos: networkInfos(a, ports),
			LinuxInfo: linuxInfo(a.Pod.LinuxInfo),
		}
	}
	return &mesos.Offer_Operation{
		Type:        mesos.Offer_Operation_LAUNCH_GROUP.Enum(),
		LaunchGroup: &mesos.Offer_Operation_LaunchGroup{Executor: e, TaskGroup: group},
	}
}

// memberInfo builds the task for the n-th container of a pod, without resources and discovery information. The argument
// ports holds the ports of the whole pod.
func memberInfo(a *definition.App, i *Instance, n int, ports []taskPort) *mesos.TaskInfo {
	c := a.Pod.Containers[n]
	t := &mesos.TaskInfo{
		Name:        &c.Name,
		TaskId:      &mesos.TaskID{Value: &i.Members[n]},
		AgentId:     &mesos.AgentID{Value: &i.Agent},
		Labels:      taskLabels(a, c.Labels, i),
		Command:     &mesos.CommandInfo{Shell: proto.Bool(false)},
		Container:   memberContainer(a, c),
		HealthCheck: memberHealthCheck(c.HealthCheck, ports),
		Check:       memberCheck(c.Check, ports),
	}
	setLimits(t, i.Quota, c)
	setStartIntervals(t.HealthCheck)
	setPublicHost(a, t)
	if c.Exec != nil {
		t.Command = execCommand(c.Exec, c.Image != nil)
	}
	t.Command.User, t.Command.Uris = optional(cmp.Or(c.User, a.User)), uris(c.Artifacts)
	t.Command.Environment = memberEnvironment(a, i, n, ports)
	t.KillPolicy = killPolicy(cmp.Or(c.Lifecycle, &definition.Lifecycle{}).KillGracePeriod, a.EffectiveShutdownDelay())
	return t
}

// execCommand converts the command of a container or a check. If there is an image, argv is passed to its entrypoint,
// unless the command overrides the entrypoint.
func execCommand(e *definition.Exec, hasImage bool) *mesos.CommandInfo {
	if e.Command.Shell != "" {
		return &mesos.CommandInfo{Shell: proto.Bool(true), Value: &e.Command.Shell}
	}
	out := &mesos.CommandInfo{Shell: proto.Bool(false), Arguments: e.Command.Argv}
	if !hasImage || e.OverrideEntrypoint != nil && *e.OverrideEntrypoint {
		out.Value = &e.Command.Argv[0]
	}
	return out
}

func memberContainer(a *definition.App, c definition.PodContainer) *mesos.ContainerInfo {
	linux := linuxInfo(c.LinuxInfo)
	// The master requires the same share_cgroups value in all tasks of a group.
	if !a.Pod.LegacySharedCgroups {
		linux = cmp.Or(linux, &mesos.LinuxInfo{})
		linux.ShareCgroups = proto.Bool(false)
	}
	if c.Image == nil && len(c.VolumeMounts) == 0 && !c.TTY && linux == nil {
		return nil
	}
	out := &mesos.ContainerInfo{Type: mesos.ContainerInfo_MESOS.Enum(), LinuxInfo: linux}
	if c.Image != nil {
		out.Mesos = mesosImage(a, c.Image.ID, c.Image.ForcePull, c.Image.PullConfig)
	}
	if c.TTY {
		out.TtyInfo = &mesos.TTYInfo{}
	}
	for _, m := range c.VolumeMounts {
		out.Volumes = append(out.Volumes, memberVolume(a, m))
	}
	return out
}

func memberVolume(a *definition.App, m definition.VolumeMount) *mesos.Volume {
	out := &mesos.Volume{ContainerPath: &m.MountPath, Mode: volumeMode(m.ReadOnly)}
	switch v, _ := a.Pod.Volume(m.Name); {
	case v.Host != "":
		out.HostPath = &v.Host
	case v.Secret != "":
		return secretVolume(secret(a, v.Secret), m.MountPath, true)
	case v.Config != "":
		return secretVolume(config(a, v.Config), m.MountPath, true)
	default:
		out.Source = &mesos.Volume_Source{
			Type: mesos.Volume_Source_SANDBOX_PATH.Enum(),
			SandboxPath: &mesos.Volume_Source_SandboxPath{
				Type: mesos.Volume_Source_SandboxPath_PARENT.Enum(), Path: proto.String(podVolume(m.Name)),
			},
		}
	}
	return out
}

// podVolume returns the path of a pod's ephemeral or persistent volume in the executor's sandbox.
func podVolume(name string) string { return "volumes/" + name }
