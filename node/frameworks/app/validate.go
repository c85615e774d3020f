package app

import (
	"fmt"
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

const maxPort = 65535

func (a *App) validate() error {
	var e Errors
	a.validateID(&e)
	a.validateRoles(&e)
	if a.Pod == nil {
		a.validateCommand(&e)
	}
	a.validateAmounts(&e)
	a.validateNetworks(&e)
	for i, c := range a.Constraints {
		if wrong := c.check(); wrong != "" {
			e.add(fmt.Sprintf("/constraints(%d)", i), "%s", wrong)
		}
	}
	if a.Pod != nil {
		a.Pod.validate(a, &e)
		return e.or()
	}
	a.validatePorts(&e)
	if a.Container != nil {
		a.validateContainer(&e)
	}
	for i, h := range a.HealthChecks {
		if wrong := a.checkHealth(h); wrong != "" {
			e.add(fmt.Sprintf("/healthChecks(%d)", i), "%s", wrong)
		}
	}
	a.validateReadiness(&e)
	a.validateCheck(&e)
	return e.or()
}

func (a *App) validateCommand(e *Errors) {
	image := a.Container != nil && a.Container.Docker != nil && a.Container.Docker.Image != ""
	switch {
	case a.Cmd != "" && len(a.Args) > 0:
		e.add("/", "AppDefinition must either contain one of 'cmd' or 'args', and/or a 'container'.")
	case a.Cmd == "" && len(a.Args) == 0 && !image:
		e.add("/", "AppDefinition must either contain one of 'cmd' or 'args', and/or a 'container'.")
	}
	for name, v := range a.Env {
		if _, known := a.Secrets[v.Secret]; v.Secret != "" && !known {
			e.add("/env/"+name, "secret %q is not in secrets", v.Secret)
		}
	}
	a.validateExecutor(e)
	for i, f := range a.Fetch {
		if f.URI == "" || len(f.URI) > 1024 {
			e.add(fmt.Sprintf("/fetch(%d)/uri", i), "must have 1 to 1024 characters")
		}
	}
}

func (a *App) validateExecutor(e *Errors) {
	if !a.Custom() {
		return
	}
	if strings.HasPrefix(a.Executor, "//") || strings.ContainsAny(a.Executor, "'\x00") {
		e.add("/executor", "%q is neither \"//cmd\" nor the path of an executor", a.Executor)
	}
	if len(a.HealthChecks)+len(a.ReadinessChecks)+len(a.Check) > 0 {
		e.add("/executor", "a custom executor checks its tasks itself: healthChecks, readinessChecks and check are for others")
	}
	if r := a.ExecutorResources; r.CPUs < 0.01 || r.Mem < 32 || r.Disk < 0 || r.GPUs != 0 {
		e.add("/executorResources", "must have cpus of 0.01 and mem of 32 or more, and no gpus")
	}
}

func (a *App) validateAmounts(e *Errors) {
	for _, n := range []struct {
		path       string
		value, min float64
	}{
		{"/cpus", a.CPUs, 0.001}, {"/mem", a.Mem, 0}, {"/disk", a.Disk, 0}, {"/gpus", a.GPUs, 0},
		{"/instances", float64(a.Instances), 0}, {"/backoffSeconds", a.BackoffSeconds, 0}, {"/backoffFactor", a.BackoffFactor, 1},
		{"/maxLaunchDelaySeconds", a.MaxLaunchDelaySeconds, 0}, {"/shutdownDelaySeconds", a.ShutdownDelay, 0},
	} {
		if n.value < n.min || math.IsInf(n.value, 0) {
			e.add(n.path, "got %v, expected %v or more", n.value, n.min)
		}
	}
	if !whole(a.GPUs) {
		e.add("/gpus", "must be a whole number")
	}
	for path, share := range map[string]float64{
		"/upgradeStrategy/minimumHealthCapacity": a.UpgradeStrategy.MinimumHealthCapacity,
		"/upgradeStrategy/maximumOverCapacity":   a.UpgradeStrategy.MaximumOverCapacity,
	} {
		if share < 0 || share > 1 {
			e.add(path, "got %v, expected between 0.0 and 1.0", share)
		}
	}
	if l := a.ResourceLimits; l != nil {
		if l.CPUs != nil && *l.CPUs != Unlimited && float64(*l.CPUs) < a.CPUs {
			e.add("/resourceLimits/cpus", "must not be less than cpus")
		}
		if l.Mem != nil && *l.Mem != Unlimited && float64(*l.Mem) < a.Mem {
			e.add("/resourceLimits/mem", "must not be less than mem")
		}
	}
	if a.KillSelection != YoungestFirst && a.KillSelection != OldestFirst {
		e.add("/killSelection", "%q is neither %s nor %s", a.KillSelection, YoungestFirst, OldestFirst)
	}
	if a.Labels["MARATHON_SINGLE_INSTANCE_APP"] == "true" && a.Instances > 1 {
		e.add("/instances", "a single instance app has at most one")
	}
	if u := a.UnreachableStrategy; u.InactiveAfter > u.ExpungeAfter {
		e.add("/unreachableStrategy", "inactiveAfterSeconds must not be more than expungeAfterSeconds")
	}
}

func (a *App) validateNetworks(e *Errors) {
	for i, n := range a.Networks {
		switch n.Mode {
		case HostNetwork, BridgeNetwork, ContainerNetwork:
		default:
			e.add(fmt.Sprintf("/networks(%d)/mode", i), "%q is none of host, container/bridge, container", n.Mode)
		}
		if n.Mode != ContainerNetwork && len(a.Networks) > 1 {
			e.add("/networks", "a %s network must be the only one", n.Mode)
		}
		if n.Mode == ContainerNetwork && n.Name == "" {
			e.add(fmt.Sprintf("/networks(%d)/name", i), "must be set: there is no default network")
		}
	}
}

func (a *App) validatePorts(e *Errors) {
	names, numbers := map[string]bool{}, map[int]bool{}
	check := func(path, name, protocol string, number int) {
		if number < 0 || number > maxPort {
			e.add(path, "port %d is not between 0 and %d", number, maxPort)
		}
		for p := range strings.SplitSeq(protocol, ",") {
			if p != "tcp" && p != "udp" {
				e.add(path, "protocol %q is none of tcp, udp, and \"udp,tcp\"", protocol)
			}
		}
		if name != "" && names[name] {
			e.add(path, "name %q is not unique", name)
		}
		names[name] = true
	}
	for i, p := range a.PortDefinitions {
		path := fmt.Sprintf("/portDefinitions(%d)", i)
		check(path, p.Name, p.Protocol, p.Port)
		if p.Port != 0 && numbers[p.Port] {
			e.add(path, "port %d is not unique", p.Port)
		}
		numbers[p.Port] = true
	}
	if a.Container == nil {
		return
	}
	if a.Mode() == HostNetwork && len(a.Container.PortMappings) > 0 {
		e.add("/container/portMappings", "must be empty in the host's network: use portDefinitions, or the network container/bridge")
	}
	for i, p := range a.Container.PortMappings {
		check(fmt.Sprintf("/container/portMappings(%d)", i), p.Name, p.Protocol, p.ContainerPort)
		if p.HostPort != nil && (*p.HostPort < 0 || *p.HostPort > maxPort) {
			e.add(fmt.Sprintf("/container/portMappings(%d)/hostPort", i), "port %d is not between 0 and %d", *p.HostPort, maxPort)
		}
	}
}

func (a *App) validateContainer(e *Errors) {
	c := a.Container
	if c.Type != DockerContainer && c.Type != MesosContainer {
		e.add("/container/type", "%q is neither DOCKER nor MESOS", c.Type)
	}
	if c.Type == DockerContainer && (c.Docker == nil || c.Docker.Image == "") {
		e.add("/container/docker/image", "must not be empty")
	}
	if c.Type == DockerContainer && a.GPUs > 0 {
		e.add("/gpus", "are not for DOCKER containers: use the type MESOS")
	}
	for i, v := range c.Volumes {
		path := fmt.Sprintf("/container/volumes(%d)", i)
		if v.ContainerPath == "" {
			e.add(path+"/containerPath", "must not be empty")
		}
		if v.Secret != "" {
			if _, known := a.Secrets[v.Secret]; !known {
				e.add(path+"/secret", "%q is not in secrets", v.Secret)
			}
		} else if v.Mode != "RW" && v.Mode != "RO" {
			e.add(path+"/mode", "%q is neither RW nor RO", v.Mode)
		}
		a.validateExternal(e, path+"/external", v)
		if v.Persistent != nil {
			v.Persistent.validate(e, path+"/persistent")
		}
	}
	if l, err := c.Linux(); err != nil {
		e.add("/container/linuxInfo", "%v", err)
	} else if l != nil && c.Type == DockerContainer {
		e.add("/container/linuxInfo", "is not for DOCKER containers: use the type MESOS")
	} else if l != nil && l.IPC != nil && l.IPC.Mode != "PRIVATE" && l.IPC.Mode != "SHARE_PARENT" {
		e.add("/container/linuxInfo/ipcInfo/mode", "%q is neither PRIVATE nor SHARE_PARENT", l.IPC.Mode)
	}
}

// validateExternal refuses drivers that are not there: the nodes have Docker's own, local, which keeps volumes where they
// are made, and tmpfs.
func (a *App) validateExternal(e *Errors, path string, v Volume) {
	x, err := v.AsExternal()
	if err != nil {
		e.add(path, "%v", err)
		return
	}
	if x == nil {
		return
	}
	if x.Provider != "dvdi" {
		e.add(path+"/provider", "%q is not supported: only dvdi, with Docker's drivers local and tmpfs", x.Provider)
	}
	if x.Name == "" {
		e.add(path+"/name", "must not be empty")
	}
	driver, options := x.Driver()
	if driver != "local" && driver != "tmpfs" {
		e.add(path+"/options/dvdi~1driver", "%q is not supported: nodes have Docker's drivers local and tmpfs; a persistent volume keeps data, too", driver)
	} else if driver == "local" && len(options) > 0 && options["type"] != "tmpfs" {
		e.add(path+"/options", "the driver local has no options but type=tmpfs")
	}
	if a.Instances > 1 && !x.Shared {
		e.add("/instances", "an external volume that is not shared is for one instance at most")
	}
}

func (p *Persistent) validate(e *Errors, path string) {
	if p.Size <= 0 {
		e.add(path+"/size", "must be more than 0")
	}
	if p.Type != "" && p.Type != "root" && p.Type != "path" && p.Type != "mount" {
		e.add(path+"/type", "%q is none of root, path, mount", p.Type)
	}
	if p.MaxSize != 0 && (p.Type != "mount" || p.MaxSize < p.Size) {
		e.add(path+"/maxSize", "is for the type mount, and not less than size")
	}
	for i, c := range p.Constraints {
		if c.check() != "" || c[0] != "path" || c[1] != "LIKE" && c[1] != "UNLIKE" {
			e.add(fmt.Sprintf("%s/constraints(%d)", path, i), "expecting [\"path\", \"LIKE\" or \"UNLIKE\", regular expression]")
		}
	}
	if p.ProfileName != "" {
		e.add(path+"/profileName", "is not supported: there are no storage profiles")
	}
}

var operators = []string{"UNIQUE", "CLUSTER", "GROUP_BY", "MAX_PER", "IS", "LIKE", "UNLIKE"}

func (c Constraint) check() string {
	if len(c) < 2 || len(c) > 3 || c[0] == "" {
		return "expecting [field, operator, value]"
	}
	n, number := strconv.Atoi(c.Value())
	switch c[1] {
	case "UNIQUE":
		if len(c) == 3 {
			return "UNIQUE has no value"
		}
	case "CLUSTER":
	case "GROUP_BY":
		if len(c) == 3 && (number != nil || n < 1) {
			return "GROUP_BY wants a number above 0"
		}
	case "MAX_PER":
		if number != nil || n < 1 {
			return "MAX_PER wants a number above 0"
		}
	case "IS", "LIKE", "UNLIKE":
		if len(c) != 3 {
			return c[1] + " wants a value"
		}
		if _, err := regexp.Compile(c.Value()); err != nil && c[1] != "IS" {
			return err.Error()
		}
	default:
		return fmt.Sprintf("%q is none of %s", c[1], strings.Join(operators, ", "))
	}
	return ""
}

func (a *App) checkHealth(h HealthCheck) string {
	switch h.Protocol {
	case "COMMAND":
		if h.Command == nil || h.Command.Value == "" {
			return "COMMAND wants a command"
		}
	case "HTTP", "HTTPS", "TCP", "MESOS_HTTP", "MESOS_HTTPS", "MESOS_TCP":
		if h.Port == nil && (*h.PortIndex < 0 || *h.PortIndex >= a.Ports()) {
			return fmt.Sprintf("portIndex %d is not that of one of the %d ports", *h.PortIndex, a.Ports())
		}
	default:
		return fmt.Sprintf("protocol %q is unknown", h.Protocol)
	}
	if h.Interval <= 0 || h.Timeout < 0 || h.GracePeriod < 0 || h.MaxFailures < 0 || h.Delay < 0 {
		return "times must not be negative, and the interval more than 0"
	}
	return ""
}

func (a *App) validateReadiness(e *Errors) {
	if len(a.ReadinessChecks) > 1 {
		e.add("/readinessChecks", "must not hold more than one")
	}
	for i, r := range a.ReadinessChecks {
		path := fmt.Sprintf("/readinessChecks(%d)", i)
		if !a.namesPort(r.PortName) {
			e.add(path+"/portName", "no port is called %q", r.PortName)
		}
		if r.Protocol != "HTTP" {
			e.add(path+"/protocol", "%q is not supported: only HTTP", r.Protocol)
		}
		if r.Interval <= 0 || r.Timeout <= 0 {
			e.add(path, "intervalSeconds and timeoutSeconds must be more than 0")
		}
	}
}

func (a *App) namesPort(name string) bool {
	if a.Mode() == HostNetwork {
		return slices.ContainsFunc(a.PortDefinitions, func(p Port) bool { return p.Name == name })
	}
	return slices.ContainsFunc(a.Container.PortMappings, func(p PortMapping) bool { return p.Name == name })
}
