package app

import (
	"fmt"
	"regexp"
	"strings"
)

var (
	podName  = regexp.MustCompile(`^[a-z0-9]([-a-z0-9]*[a-z0-9])?$`)
	mostName = 63
)

// validate says what is wrong with a pod's containers and volumes, by the fields of a PodForm.
func (p *Pod) validate(a *App, e *Errors) {
	if len(p.Containers) == 0 {
		e.add("/containers", "must not be empty")
	}
	p.validateEndpoints(a, e)
	names, mounted := map[string]bool{}, map[string]bool{}
	for n, c := range p.Containers {
		path := fmt.Sprintf("/containers(%d)", n)
		if !podName.MatchString(c.Name) || len(c.Name) > mostName || names[c.Name] {
			e.add(path+"/name", "%q must be unique, and consist of lower case letters, digits and hyphens", c.Name)
		}
		names[c.Name] = true
		p.validateContainer(a, c, path, e)
		for m, v := range c.VolumeMounts {
			mounted[v.Name] = true
			if _, known := p.Volume(v.Name); !known {
				e.add(fmt.Sprintf("%s/volumeMounts(%d)/name", path, m), "%q is not in volumes", v.Name)
			}
			if v.MountPath == "" || strings.Contains(v.MountPath, "..") {
				e.add(fmt.Sprintf("%s/volumeMounts(%d)/mountPath", path, m), "%q is no path in a container", v.MountPath)
			}
		}
	}
	seen := map[string]bool{}
	for n, v := range p.Volumes {
		path := fmt.Sprintf("/volumes(%d)", n)
		if !podName.MatchString(v.Name) || seen[v.Name] {
			e.add(path+"/name", "%q must be unique, and consist of lower case letters, digits and hyphens", v.Name)
		} else if !mounted[v.Name] {
			e.add(path+"/name", "%q is mounted by no container", v.Name)
		}
		seen[v.Name] = true
		if _, known := a.Secrets[v.Secret]; v.Secret != "" && !known {
			e.add(path+"/secret", "%q is not in secrets", v.Secret)
		}
		if v.Persistent != nil {
			v.Persistent.validate(e, path+"/persistent")
		}
	}
}

func (p *Pod) validateContainer(a *App, c PodContainer, path string, e *Errors) {
	if c.Exec == nil && c.Image == nil {
		e.add(path, "must have exec or image")
	}
	if c.Exec != nil {
		c.Exec.validate(path+"/exec", e)
	}
	if c.Image != nil && (c.Image.ID == "" || c.Image.Kind != "DOCKER") {
		e.add(path+"/image", "must have an id, and the kind DOCKER")
	}
	if r := c.Resources; r.CPUs < 0.001 || r.Mem <= 0 || r.Disk < 0 || r.GPUs < 0 || !whole(r.GPUs) {
		e.add(path+"/resources", "must have cpus of 0.001 or more, mem, and whole gpus")
	}
	if l := c.ResourceLimits; l != nil && (l.CPUs != nil && *l.CPUs != Unlimited && float64(*l.CPUs) < c.Resources.CPUs || l.Mem != nil && *l.Mem != Unlimited && float64(*l.Mem) < c.Resources.Mem) {
		e.add(path+"/resourceLimits", "must not be less than resources")
	}
	for name, v := range c.Environment {
		if _, known := a.Secrets[v.Secret]; v.Secret != "" && !known {
			e.add(path+"/environment/"+name, "secret %q is not in secrets", v.Secret)
		}
	}
	if h := c.HealthCheck; h != nil {
		p.validateHealthCheck(h, path+"/healthCheck", e)
	}
}

func (p *Pod) validateHealthCheck(h *PodHealthCheck, path string, e *Errors) {
	kinds := 0
	if h.HTTP != nil {
		kinds++
		p.validateCheckEndpoint(h.HTTP.Endpoint, path+"/http/endpoint", e)
	}
	if h.TCP != nil {
		kinds++
		p.validateCheckEndpoint(h.TCP.Endpoint, path+"/tcp/endpoint", e)
	}
	if h.Exec != nil {
		kinds++
		h.Exec.validate(path+"/exec", e)
	}
	if kinds != 1 {
		e.add(path, "must have exactly one of http, tcp and exec")
	}
	if h.Interval <= 0 || h.Timeout < 0 || h.GracePeriod < 0 || h.MaxFailures < 0 || h.Delay < 0 {
		e.add(path, "times must not be negative, and the interval more than 0")
	}
}

func (p *Pod) validateCheckEndpoint(name, path string, e *Errors) {
	if name == "" {
		e.add(path, "is required")
	} else if p.Endpoint(name) < 0 {
		e.add(path, "no endpoint is called %q", name)
	}
}

func (x *Exec) validate(path string, e *Errors) {
	if (x.Command.Shell == "") == (len(x.Command.Argv) == 0) {
		e.add(path+"/command", "must have exactly one of shell and argv")
	}
}

func (p *Pod) validateEndpoints(a *App, e *Errors) {
	names, inner, outer := map[string]bool{}, map[int]bool{}, map[int]bool{}
	for n, c := range p.Containers {
		for m, one := range c.Endpoints {
			path := fmt.Sprintf("/containers(%d)/endpoints(%d)", n, m)
			if one.Name == "" || names[one.Name] {
				e.add(path+"/name", "%q must be unique in the pod, and not empty", one.Name)
			}
			names[one.Name] = true
			if one.ContainerPort < 0 || one.ContainerPort > maxPort || one.ContainerPort != 0 && inner[one.ContainerPort] {
				e.add(path+"/containerPort", "port %d must be unique in the pod, and not more than %d", one.ContainerPort, maxPort)
			}
			inner[one.ContainerPort] = true
			if a.Mode() == HostNetwork && one.ContainerPort != 0 {
				e.add(path+"/containerPort", "is not for the host's network: use hostPort")
			}
			if h := one.HostPort; h != nil && (*h < 0 || *h > maxPort || *h != 0 && outer[*h]) {
				e.add(path+"/hostPort", "port %d must be unique in the pod, and not more than %d", *h, maxPort)
			} else if h != nil {
				outer[*h] = true
			}
			for _, protocol := range one.Protocol {
				if protocol != "tcp" && protocol != "udp" {
					e.add(path+"/protocol", "%q is neither tcp nor udp", protocol)
				}
			}
		}
	}
}
