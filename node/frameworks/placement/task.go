package placement

import (
	"maps"
	"math"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	"muster/node/frameworks/app"
	"muster/offers/mesos"
	"muster/offers/resource"
)

// taskName is a service's ID backwards, as in the names of hosts.
func taskName(service string) string {
	parts := strings.Split(strings.Trim(service, "/"), "/")
	slices.Reverse(parts)
	return strings.Join(parts, ".")
}

// taskInfo describes an instance's task to its agent.
// Marathon: mesos/TaskBuilder.scala.
func taskInfo(a *app.App, i *Instance, uses resource.Set) *mesos.TaskInfo {
	t := &mesos.TaskInfo{
		Name: proto.String(taskName(a.ID)), TaskId: &mesos.TaskID{Value: &i.Task}, AgentId: &mesos.AgentID{Value: &i.Agent},
		Resources: uses.Proto(), Command: command(a), Labels: taskLabels(a.Labels, i), Container: container(a, i), HealthCheck: healthCheck(a, i), Check: check(a, i),
		Discovery: &mesos.DiscoveryInfo{
			Visibility: mesos.DiscoveryInfo_FRAMEWORK.Enum(), Name: proto.String(taskName(a.ID)), Ports: &mesos.Ports{Ports: discovered(a, i)},
		},
	}
	t.Command.Environment = &mesos.Environment{Variables: environment(a, i)}
	if g := a.KillGracePeriod; g != nil {
		t.KillPolicy = &mesos.KillPolicy{GracePeriod: duration(*g)}
	}
	if a.ShutdownDelay > 0 {
		if t.KillPolicy == nil {
			t.KillPolicy = &mesos.KillPolicy{}
		}
		t.KillPolicy.ShutdownDelay = duration(a.ShutdownDelay)
	}
	if a.ResourceLimits != nil {
		t.Limits = limits(a.ResourceLimits)
	}
	return t
}

func duration(s float64) *mesos.DurationInfo {
	return &mesos.DurationInfo{Nanoseconds: proto.Int64(int64(seconds(s)))}
}

func limits(l *app.Limits) map[string]*mesos.Value_Scalar {
	out := map[string]*mesos.Value_Scalar{}
	for name, limit := range map[string]*app.Limit{"cpus": l.CPUs, "mem": l.Mem} {
		if limit == nil {
			continue
		}
		v := float64(*limit)
		if *limit == app.Unlimited {
			v = math.Inf(1)
		}
		out[name] = &mesos.Value_Scalar{Value: &v}
	}
	return out
}

func command(a *app.App) *mesos.CommandInfo {
	c := &mesos.CommandInfo{Shell: proto.Bool(a.Cmd != "")}
	switch {
	case a.Cmd != "":
		c.Value = &a.Cmd
	case len(a.Args) > 0 && image(a) == "":
		c.Value, c.Arguments = &a.Args[0], a.Args
	default:
		c.Arguments = a.Args
	}
	if a.User != "" {
		c.User = &a.User
	}
	c.Uris = uris(a.Fetch)
	return c
}

func uris(list []app.Fetch) (out []*mesos.CommandInfo_URI) {
	for _, f := range list {
		u := &mesos.CommandInfo_URI{Value: &f.URI, Extract: &f.Extract, Executable: &f.Executable, Cache: &f.Cache}
		if f.DestPath != "" {
			u.OutputFile = &f.DestPath
		}
		out = append(out, u)
	}
	return out
}

func image(a *app.App) string {
	if a.Container == nil || a.Container.Docker == nil {
		return ""
	}
	return a.Container.Docker.Image
}

func labels(m map[string]string) *mesos.Labels {
	out := &mesos.Labels{}
	for _, name := range slices.Sorted(maps.Keys(m)) {
		out.Labels = append(out.Labels, &mesos.Label{Key: &name, Value: proto.String(m[name])})
	}
	return out
}

// taskLabels returns the labels of a definition together with those that the scheduler adds.
func taskLabels(own map[string]string, i *Instance) *mesos.Labels {
	all := make(map[string]string, len(own)+len(i.Labels))
	maps.Copy(all, own)
	maps.Copy(all, i.Labels)
	return labels(all)
}

func seconds(s float64) time.Duration { return time.Duration(s * float64(time.Second)) }

func container(a *app.App, i *Instance) *mesos.ContainerInfo {
	c := &mesos.ContainerInfo{Type: mesos.ContainerInfo_MESOS.Enum()}
	if a.TTY {
		c.TtyInfo = &mesos.TTYInfo{}
	}
	if a.Container == nil && a.TTY {
		return c
	}
	if a.Container == nil {
		return nil
	}
	if a.Container.Type == app.DockerContainer {
		dockerContainer(a, i, c)
	} else {
		if d := a.Container.Docker; d != nil && d.Image != "" {
			c.Mesos = &mesos.ContainerInfo_MesosInfo{Image: &mesos.Image{
				Type: mesos.Image_DOCKER.Enum(), Docker: &mesos.Image_Docker{Name: &d.Image}, Cached: proto.Bool(!d.ForcePull),
			}}
			if d.PullConfig != nil {
				c.Mesos.Image.Docker.Config = secret(a, d.PullConfig.Secret)
			}
		}
		for n, w := range a.Networks {
			if w.Mode == app.HostNetwork {
				continue
			}
			info := &mesos.NetworkInfo{Labels: labels(w.Labels)}
			if w.Name != "" {
				info.Name = &a.Networks[n].Name
			}
			for _, m := range mappings(a, i, w.Name) {
				info.PortMappings = append(info.PortMappings, &mesos.NetworkInfo_PortMapping{HostPort: &m.host, ContainerPort: &m.container, Protocol: &m.protocol})
			}
			c.NetworkInfos = append(c.NetworkInfos, info)
		}
	}
	c.LinuxInfo = linux(a.Container)
	for _, v := range a.Container.Volumes {
		if x, err := v.AsExternal(); x != nil && err == nil {
			c.Volumes = append(c.Volumes, external(v, x))
		}
		if v.Secret != "" {
			c.Volumes = append(c.Volumes, &mesos.Volume{ContainerPath: &v.ContainerPath, Mode: mesos.Volume_RO.Enum(), Source: &mesos.Volume_Source{
				Type: mesos.Volume_Source_SECRET.Enum(), Secret: secret(a, v.Secret),
			}})
		}
		if v.HostPath != "" {
			mode := mesos.Volume_RW
			if v.Mode == "RO" {
				mode = mesos.Volume_RO
			}
			c.Volumes = append(c.Volumes, &mesos.Volume{ContainerPath: &v.ContainerPath, HostPath: &v.HostPath, Mode: &mode})
		}
	}
	return c
}

// external is a volume of one of Docker's drivers.
func external(v app.Volume, x *app.External) *mesos.Volume {
	driver, options := x.Driver()
	d := &mesos.Volume_Source_DockerVolume{Driver: &driver, Name: &x.Name}
	for _, key := range slices.Sorted(maps.Keys(options)) {
		if d.DriverOptions == nil {
			d.DriverOptions = &mesos.Parameters{}
		}
		d.DriverOptions.Parameter = append(d.DriverOptions.Parameter, &mesos.Parameter{Key: &key, Value: proto.String(options[key])})
	}
	mode := mesos.Volume_RW
	if v.Mode == "RO" {
		mode = mesos.Volume_RO
	}
	return &mesos.Volume{ContainerPath: &v.ContainerPath, Mode: &mode, Source: &mesos.Volume_Source{Type: mesos.Volume_Source_DOCKER_VOLUME.Enum(), DockerVolume: d}}
}

func linux(c *app.Container) *mesos.LinuxInfo {
	l, err := c.Linux()
	if l == nil || err != nil { // it was valid when it was defined
		return nil
	}
	out := &mesos.LinuxInfo{}
	if s := l.Seccomp; s != nil {
		out.Seccomp = &mesos.SeccompInfo{Unconfined: &s.Unconfined}
		if s.ProfileName != "" {
			out.Seccomp = &mesos.SeccompInfo{ProfileName: &s.ProfileName}
		}
	}
	if ipc := l.IPC; ipc != nil {
		out.IpcMode = mesos.LinuxInfo_PRIVATE.Enum()
		if ipc.Mode == "SHARE_PARENT" {
			out.IpcMode = mesos.LinuxInfo_SHARE_PARENT.Enum()
		}
		if ipc.ShmSize > 0 {
			out.ShmSize = proto.Uint32(uint32(ipc.ShmSize))
		}
	}
	return out
}

func dockerContainer(a *app.App, i *Instance, c *mesos.ContainerInfo) {
	d := a.Container.Docker
	c.Type = mesos.ContainerInfo_DOCKER.Enum()
	c.Docker = &mesos.ContainerInfo_DockerInfo{Image: &d.Image, Privileged: &d.Privileged, ForcePullImage: &d.ForcePull}
	for _, p := range d.Parameters {
		c.Docker.Parameters = append(c.Docker.Parameters, &mesos.Parameter{Key: &p.Key, Value: &p.Value})
	}
	switch n := a.Networks[0]; n.Mode {
	case app.HostNetwork:
		c.Docker.Network = mesos.ContainerInfo_DockerInfo_HOST.Enum()
		return
	case app.BridgeNetwork:
		c.Docker.Network = mesos.ContainerInfo_DockerInfo_BRIDGE.Enum()
	default:
		c.Docker.Network = mesos.ContainerInfo_DockerInfo_USER.Enum()
		c.NetworkInfos = []*mesos.NetworkInfo{{Name: &n.Name, Labels: labels(n.Labels)}}
	}
	for _, m := range mappings(a, i, "") {
		c.Docker.PortMappings = append(c.Docker.PortMappings, &mesos.ContainerInfo_DockerInfo_PortMapping{HostPort: &m.host, ContainerPort: &m.container, Protocol: &m.protocol})
	}
}

type mapping struct {
	host, container uint32
	protocol        string
}

// mappings are those of a network; "" is the only one.
func mappings(a *app.App, i *Instance, network string) (out []mapping) {
	for n, m := range a.Container.PortMappings {
		if i.Ports[n] == 0 || network != "" && len(m.NetworkNames) > 0 && !slices.Contains(m.NetworkNames, network) {
			continue
		}
		for p := range strings.SplitSeq(m.Protocol, ",") {
			out = append(out, mapping{uint32(i.Ports[n]), uint32(innerPort(a, i, n)), p})
		}
	}
	return out
}

// innerPort is what an instance has to listen on for one of its ports.
func innerPort(a *app.App, i *Instance, n int) uint64 {
	if a.Mode() != app.HostNetwork && a.Container.PortMappings[n].ContainerPort != 0 {
		return uint64(a.Container.PortMappings[n].ContainerPort)
	}
	return i.Ports[n]
}

// declared is a port as the App names it.
type declared struct {
	number         int // 0: any
	name, protocol string
	labels         map[string]string
}

func declaredPorts(a *app.App) (out []declared) {
	if a.Mode() == app.HostNetwork {
		for _, p := range a.PortDefinitions {
			out = append(out, declared{p.Port, p.Name, p.Protocol, p.Labels})
		}
		return out
	}
	for _, p := range a.Container.PortMappings {
		out = append(out, declared{p.ContainerPort, p.Name, p.Protocol, p.Labels})
	}
	return out
}

func discovered(a *app.App, i *Instance) (out []*mesos.Port) {
	for n, d := range declaredPorts(a) {
		scope, number := "host", i.Ports[n]
		if number == 0 {
			scope, number = "container", innerPort(a, i, n)
		}
		l := map[string]string{"network-scope": scope}
		if a.Mode() == app.ContainerNetwork {
			l["network-name"] = a.Networks[0].Name
		}
		maps.Copy(l, d.labels)
		for p := range strings.SplitSeq(d.protocol, ",") {
			port := &mesos.Port{Number: proto.Uint32(uint32(number)), Protocol: &p, Labels: labels(l)}
			if d.name != "" {
				port.Name = proto.String(d.name)
			}
			out = append(out, port)
		}
	}
	return out
}
