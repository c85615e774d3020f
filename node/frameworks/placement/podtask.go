package placement

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"strconv"
	"strings"

	"google.golang.org/protobuf/proto"

	"muster/node/frameworks/app"
	"muster/offers/mesos"
	"muster/offers/resource"
)

// podLaunch starts a pod's instance: its containers are nested in that of an executor, which has their network.
// Marathon: mesos/TaskGroupBuilder.scala.
func podLaunch(a *app.App, i *Instance, held []*mesos.Resource, ports resource.Set) *mesos.Offer_Operation {
	group, first := &mesos.TaskGroupInfo{}, 0
	for n, c := range a.Pod.Containers {
		t := memberInfo(a, i, c, i.Members[n], first)
		t.Resources, held = split(held, c.Resources)
		t.Resources = append(t.Resources, portsOf(ports, i.Ports[first:first+len(c.Endpoints)]).Proto()...)
		group.Tasks = append(group.Tasks, t)
		first += len(c.Endpoints)
	}
	e := &mesos.ExecutorInfo{
		Type: mesos.ExecutorInfo_DEFAULT.Enum(), ExecutorId: &mesos.ExecutorID{Value: &i.Executor}, Resources: held, Labels: labels(a.Labels),
	}
	if a.Mode() != app.HostNetwork {
		e.Container = &mesos.ContainerInfo{Type: mesos.ContainerInfo_MESOS.Enum(), NetworkInfos: podNetworks(a, i)}
	}
	return &mesos.Offer_Operation{Type: mesos.Offer_Operation_LAUNCH_GROUP.Enum(), LaunchGroup: &mesos.Offer_Operation_LaunchGroup{Executor: e, TaskGroup: group}}
}

func podNetworks(a *app.App, i *Instance) (out []*mesos.NetworkInfo) {
	for n, w := range a.Networks {
		info := &mesos.NetworkInfo{Labels: labels(w.Labels)}
		if w.Name != "" {
			info.Name = &a.Networks[n].Name
		}
		for m, e := range a.Pod.Endpoints() {
			if i.Ports[m] == 0 || !e.In(w.Name) {
				continue
			}
			for _, p := range e.Protocol {
				info.PortMappings = append(info.PortMappings, &mesos.NetworkInfo_PortMapping{
					HostPort: proto.Uint32(uint32(i.Ports[m])), ContainerPort: proto.Uint32(podPort(a, i, m)), Protocol: proto.String(p),
				})
			}
		}
		out = append(out, info)
	}
	return out
}

// podPort is what a pod has to listen on for one of its endpoints.
func podPort(a *app.App, i *Instance, n int) uint32 {
	if e := a.Pod.Endpoints()[n]; e.ContainerPort != 0 {
		return uint32(e.ContainerPort)
	}
	return uint32(i.Ports[n])
}

// memberInfo describes the task of a container, whose endpoints are those from first on.
func memberInfo(a *app.App, i *Instance, c app.PodContainer, task string, first int) *mesos.TaskInfo {
	t := &mesos.TaskInfo{
		Name: proto.String(c.Name), TaskId: &mesos.TaskID{Value: &task}, AgentId: &mesos.AgentID{Value: &i.Agent}, Labels: taskLabels(c.Labels, i),
		Command: memberCommand(a, c), Container: memberContainer(a, c), HealthCheck: memberHealth(a, i, c.HealthCheck),
		Discovery: &mesos.DiscoveryInfo{Visibility: mesos.DiscoveryInfo_FRAMEWORK.Enum(), Name: proto.String(taskName(a.ID)), Ports: &mesos.Ports{}},
	}
	t.Command.Environment = &mesos.Environment{Variables: podEnvironment(a, i, c, task)}
	for n, e := range c.Endpoints {
		scope, number := "host", uint32(i.Ports[first+n])
		if number == 0 {
			scope, number = "container", podPort(a, i, first+n)
		}
		l := map[string]string{"network-scope": scope}
		for k, v := range e.Labels {
			l[k] = v
		}
		for _, p := range e.Protocol {
			t.Discovery.Ports.Ports = append(t.Discovery.Ports.Ports, &mesos.Port{Number: &number, Protocol: proto.String(p), Name: proto.String(e.Name), Labels: labels(l)})
		}
	}
	if l := c.Lifecycle; l != nil && l.KillGracePeriod != nil {
		t.KillPolicy = &mesos.KillPolicy{GracePeriod: duration(*l.KillGracePeriod)}
	}
	if c.ResourceLimits != nil {
		t.Limits = limits(c.ResourceLimits)
		if t.Container == nil {
			t.Container = &mesos.ContainerInfo{Type: mesos.ContainerInfo_MESOS.Enum()}
		}
		t.Container.LinuxInfo = &mesos.LinuxInfo{ShareCgroups: proto.Bool(false)}
	}
	return t
}

func memberCommand(a *app.App, c app.PodContainer) *mesos.CommandInfo {
	out := &mesos.CommandInfo{Shell: proto.Bool(false)}
	if c.Exec != nil {
		out = execCommand(c.Exec, c.Image != nil)
	}
	if user := cmp.Or(c.User, a.User); user != "" {
		out.User = &user
	}
	out.Uris = uris(c.Artifacts)
	return out
}

// execCommand runs a line, or a program: one that an image has gets the words as its arguments.
func execCommand(e *app.Exec, image bool) *mesos.CommandInfo {
	if e.Command.Shell != "" {
		return &mesos.CommandInfo{Shell: proto.Bool(true), Value: &e.Command.Shell}
	}
	out := &mesos.CommandInfo{Shell: proto.Bool(false), Arguments: e.Command.Argv}
	if !image || e.OverrideEntrypoint != nil && *e.OverrideEntrypoint {
		out.Value = &e.Command.Argv[0]
	}
	return out
}

func memberContainer(a *app.App, c app.PodContainer) *mesos.ContainerInfo {
	if c.Image == nil && len(c.VolumeMounts) == 0 && !c.TTY {
		return nil
	}
	out := &mesos.ContainerInfo{Type: mesos.ContainerInfo_MESOS.Enum()}
	if c.Image != nil {
		out.Mesos = &mesos.ContainerInfo_MesosInfo{Image: &mesos.Image{
			Type: mesos.Image_DOCKER.Enum(), Docker: &mesos.Image_Docker{Name: &c.Image.ID}, Cached: proto.Bool(!c.Image.ForcePull),
		}}
		if c.Image.PullConfig != nil {
			out.Mesos.Image.Docker.Config = secret(a, c.Image.PullConfig.Secret)
		}
	}
	if c.TTY {
		out.TtyInfo = &mesos.TTYInfo{}
	}
	for _, m := range c.VolumeMounts {
		v, _ := a.Pod.Volume(m.Name)
		one := &mesos.Volume{ContainerPath: &m.MountPath, Mode: mesos.Volume_RW.Enum()}
		if m.ReadOnly {
			one.Mode = mesos.Volume_RO.Enum()
		}
		switch {
		case v.Host != "":
			one.HostPath = &v.Host
		case v.Secret != "":
			one.Mode = mesos.Volume_RO.Enum()
			one.Source = &mesos.Volume_Source{Type: mesos.Volume_Source_SECRET.Enum(), Secret: secret(a, v.Secret)}
		default:
			one.Source = &mesos.Volume_Source{Type: mesos.Volume_Source_SANDBOX_PATH.Enum(), SandboxPath: &mesos.Volume_Source_SandboxPath{
				Type: mesos.Volume_Source_SandboxPath_PARENT.Enum(), Path: proto.String(podVolume(m.Name)),
			}}
		}
		out.Volumes = append(out.Volumes, one)
	}
	return out
}

func memberHealth(a *app.App, i *Instance, h *app.PodHealthCheck) *mesos.HealthCheck {
	if h == nil {
		return nil
	}
	c := &mesos.HealthCheck{
		IntervalSeconds: &h.Interval, TimeoutSeconds: &h.Timeout, GracePeriodSeconds: &h.GracePeriod, DelaySeconds: &h.Delay,
		ConsecutiveFailures: proto.Uint32(uint32(h.MaxFailures)), LeaveRunning: proto.Bool(true),
	}
	if h.MaxFailures == 0 {
		c.ConsecutiveFailures = proto.Uint32(math.MaxUint32)
	}
	port := func(name string) *uint32 { return proto.Uint32(podPort(a, i, a.Pod.Endpoint(name))) }
	switch {
	case h.Exec != nil:
		c.Type, c.Command = mesos.HealthCheck_COMMAND.Enum(), execCommand(h.Exec, false)
	case h.TCP != nil:
		c.Type, c.Tcp = mesos.HealthCheck_TCP.Enum(), &mesos.HealthCheck_TCPCheckInfo{Port: port(h.TCP.Endpoint)}
	default:
		c.Type = mesos.HealthCheck_HTTP.Enum()
		c.Http = &mesos.HealthCheck_HTTPCheckInfo{
			Port: port(h.HTTP.Endpoint), Path: proto.String(cmp.Or(h.HTTP.Path, "/")), Scheme: proto.String(strings.ToLower(cmp.Or(h.HTTP.Scheme, "http"))),
		}
	}
	return c
}

// podEnvironment is what Marathon gives to a pod's containers; the pod's variables win, and then the container's.
func podEnvironment(a *app.App, i *Instance, c app.PodContainer, task string) []*mesos.Environment_Variable {
	env := labelVariables(a)
	for name, value := range map[string]string{
		"HOST": i.Host, "MESOS_TASK_ID": task, "MARATHON_APP_ID": a.ID, "MARATHON_APP_VERSION": a.Version, "MARATHON_CONTAINER_ID": c.Name,
		"MARATHON_CONTAINER_RESOURCE_CPUS": amount(c.Resources.CPUs), "MARATHON_CONTAINER_RESOURCE_MEM": amount(c.Resources.Mem),
		"MARATHON_CONTAINER_RESOURCE_DISK": amount(c.Resources.Disk), "MARATHON_CONTAINER_RESOURCE_GPUS": strconv.Itoa(int(c.Resources.GPUs)),
	} {
		env[name] = value
	}
	for n, e := range a.Pod.Endpoints() {
		name, inner := variableName(e.Name), fmt.Sprint(podPort(a, i, n))
		env["ENDPOINT_"+name], env["EP_CONTAINER_"+name] = inner, inner
		if i.Ports[n] != 0 {
			env["EP_HOST_"+name] = fmt.Sprint(i.Ports[n])
		}
	}
	maps.Copy(env, i.Env)
	return variables(a, env, a.Env, c.Environment)
}

// podVolume is where a pod's own and persistent volumes are in the sandbox that its containers share.
func podVolume(name string) string { return fmt.Sprintf("volumes/%s", name) }
