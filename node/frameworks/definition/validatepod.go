package definition

import (
	"fmt"
	"regexp"
)

const (
	maxContainers = 100
	maxName       = 63 // length of a container or volume name, which is a DNS label
)

var podName = regexp.MustCompile(`^[a-z0-9]([-a-z0-9]*[a-z0-9])?$`)

func (v *violations) name(path, name string) {
	if len(name) > maxName || !podName.MatchString(name) {
		v.add(path, "got %s, expected 1 to %d lower case letters, digits and inner hyphens", quote(name), maxName)
	}
}

// validatePod validates a pod. Errors use the field paths of the API format, PodForm. Marathon:
// api/v2/validation/PodsValidation.scala.
func (a *App) validatePod(v *violations) {
	p := a.Pod
	// GET /v2/apps returns a pod as an app that has a "pod" field. Clients may submit a definition in that form.
	if a.Cmd != "" || a.Executor != "" || a.Container != nil || a.ResourceLimits != nil ||
		len(a.Args)+len(a.Fetch)+len(a.PortDefinitions)+len(a.HealthChecks)+len(a.ReadinessChecks)+len(a.Check) > 0 {
		v.add("/pod", "cannot be used together with the command, container, ports or checks of an app")
	}
	if len(p.Containers) == 0 {
		v.add("/containers", "must not be empty")
	}
	if !v.atMost("/containers", len(p.Containers), maxContainers) || !v.atMost("/volumes", len(p.Volumes), maxVolumes) {
		return
	}
	if n := len(p.Endpoints()); n > maxPorts {
		v.add("/containers", "have %d endpoints; the limit is %d", n, maxPorts)
		return
	}
	v.executorResources(p.Executor, minAmount)
	v.linuxInfo("/linuxInfo", p.LinuxInfo)
	if p.LinuxInfo != nil && p.LinuxInfo.Seccomp != nil {
		v.add("/linuxInfo/seccomp", "is not supported for the pod as a whole: set it for each container")
	}
	names := map[string]bool{}
	for i, c := range p.Containers {
		v.name(item("/containers", i)+"/name", c.Name)
		v.unique(item("/containers", i)+"/name", c.Name, names)
		a.validatePodContainer(item("/containers", i), c, v)
	}
	a.validateEndpoints(v)
	a.validatePodVolumes(v)
}

func (a *App) validatePodContainer(path string, c PodContainer, v *violations) {
	if c.Exec == nil && c.Image == nil {
		v.add(path, "must have exec or image")
	}
	if x := c.Exec; x != nil {
		v.exec(path+"/exec", x, c.Image == nil || x.OverrideEntrypoint != nil && *x.OverrideEntrypoint)
	}
	if c.Image != nil {
		v.required(path+"/image/id", c.Image.ID)
		if c.Image.PullConfig != nil {
			a.validateSecretName(path+"/image/pullConfig/secret", c.Image.PullConfig.Secret, v)
		}
	}
	v.resources(path+"/resources", c.Resources, Amounts{CPUs: minAmount, Mem: minAmount})
	v.limits(path+"/resourceLimits", c.ResourceLimits, c.Resources)
	if c.ResourceLimits != nil && a.Pod.LegacySharedCgroups {
		v.add(path+"/resourceLimits", "cannot be used together with legacySharedCgroups")
	}
	a.validateEnv(path+"/environment", c.Environment, v)
	v.argument(path+"/user", c.User)
	v.fetch(path+"/artifacts", c.Artifacts)
	v.linuxInfo(path+"/linuxInfo", c.LinuxInfo)
	if l := c.Lifecycle; l != nil && l.KillGracePeriod != nil {
		v.seconds(path+"/lifecycle/killGracePeriodSeconds", *l.KillGracePeriod)
	}
	if h := c.HealthCheck; h != nil {
		a.Pod.validateProbe(path+"/healthCheck", h.Probe, v)
		v.timing(path+"/healthCheck", h.Interval, h.Timeout, h.Delay)
		v.tolerance(path+"/healthCheck", h.GracePeriod, h.MaxFailures)
	}
	if check := c.Check; check != nil {
		a.Pod.validateProbe(path+"/check", check.Probe, v)
		v.timing(path+"/check", check.Interval, check.Timeout, check.Delay)
	}
}

func (p *Pod) validateProbe(path string, probe Probe, v *violations) {
	endpoint := func(path, name string) {
		if v.required(path, name); name != "" && p.Endpoint(name) < 0 {
			v.add(path, "no endpoint is named %s", quote(name))
		}
	}
	switch {
	case !v.exactlyOne(path, "http, tcp and exec", probe.HTTP != nil, probe.TCP != nil, probe.Exec != nil):
	case probe.Exec != nil:
		v.exec(path+"/exec", probe.Exec, true)
	case probe.TCP != nil:
		endpoint(path+"/tcp/endpoint", probe.TCP.Endpoint)
	default:
		endpoint(path+"/http/endpoint", probe.HTTP.Endpoint)
		v.requestPath(path+"/http/path", probe.HTTP.Path)
	}
}

func (a *App) validateEndpoints(v *violations) {
	names, containerPorts, hostPorts := map[string]bool{}, map[string]bool{}, map[string]bool{}
	port := func(path string, number int, seen map[string]bool) {
		if v.port(path, number); number != 0 {
			v.unique(path, fmt.Sprint(number), seen)
		}
	}
	for i, c := range a.Pod.Containers {
		for j, e := range c.Endpoints {
			path := item(item("/containers", i)+"/endpoints", j)
			v.required(path+"/name", e.Name)
			v.unique(path+"/name", e.Name, names)
			port(path+"/containerPort", e.ContainerPort, containerPorts)
			if e.HostPort != nil {
				port(path+"/hostPort", *e.HostPort, hostPorts)
			} else if e.ContainerPort == 0 {
				v.add(path+"/containerPort", "is required in a container network")
			}
			if a.NetworkMode() == HostNetwork && e.ContainerPort != 0 {
				v.add(path+"/containerPort", "is not allowed in the host network: use hostPort")
			}
			a.validateNetworkNames(path, e.NetworkNames, e.HostPort != nil, v)
			protocols := map[string]bool{}
			for k, protocol := range e.Protocol {
				v.name(item(path+"/protocol", k), protocol)
				v.unique(item(path+"/protocol", k), protocol, protocols)
			}
		}
	}
}

func (a *App) validatePodVolumes(v *violations) {
	mounted := map[string]bool{}
	for i, c := range a.Pod.Containers {
		targets := map[string]bool{}
		for j, m := range c.VolumeMounts {
			path := item(item("/containers", i)+"/volumeMounts", j)
			if _, ok := a.Pod.Volume(m.Name); !ok {
				v.add(path+"/name", "%s is not in volumes", quote(m.Name))
			}
			v.mountPath(path+"/mountPath", m.MountPath, targets)
			mounted[m.Name] = true
		}
	}
	names := map[string]bool{}
	for i, volume := range a.Pod.Volumes {
		path := item("/volumes", i)
		v.name(path+"/name", volume.Name)
		v.unique(path+"/name", volume.Name, names)
		if !mounted[volume.Name] {
			v.add(path+"/name", "%s is not mounted by any container", quote(volume.Name))
		}
		switch {
		case count(volume.Host != "", volume.Secret != "", volume.Config != "", volume.Persistent != nil) > 1:
			v.add(path, "must have at most one of host, secret, config and persistent")
		case volume.Host != "":
			v.filePath(path+"/host", volume.Host)
		case volume.Secret != "":
			a.validateSecretName(path+"/secret", volume.Secret, v)
		case volume.Config != "":
			a.validateConfigName(path+"/config", volume.Config, v)
		case volume.Persistent != nil:
			v.persistent(path+"/persistent", volume.Persistent)
		}
	}
}
