package app

import (
	"encoding/json"
	"fmt"
	"maps"
	"math"
	"reflect"
	"regexp"
	"slices"
	"strings"
)

// Fields are those of a definition as it was sent, in their present-day forms.
type Fields map[string]any

// Parse reads a definition in any form that Marathon ever took. What is unknown is ignored, and
// null is absence.
func Parse(body []byte) (Fields, error) {
	var f map[string]any
	if err := json.Unmarshal(body, &f); err != nil {
		return nil, fmt.Errorf("%w: %w", ErrSyntax, err)
	}
	if f == nil {
		return nil, fmt.Errorf("%w: expecting an object", ErrSyntax)
	}
	return FieldsOf(f)
}

// FieldsOf does what Parse does for an object that was read already.
func FieldsOf(f map[string]any) (Fields, error) {
	f = withoutNulls(f)
	var errs Errors
	modernPorts(f, &errs)
	modernURIs(f, &errs)
	modernDocker(f, &errs)
	modernAddress(f, &errs)
	for _, ended := range []string{"version", "versionInfo", "residency"} { // people send back what they were answered
		delete(f, ended)
	}
	return f, errs.or()
}

func withoutNulls(m map[string]any) map[string]any {
	out := make(map[string]any, len(m))
	for k, v := range m {
		switch v := v.(type) {
		case nil:
		case map[string]any:
			out[k] = withoutNulls(v)
		default:
			out[k] = v
		}
	}
	return out
}

// modernPorts: ports were numbers alone.
func modernPorts(f map[string]any, errs *Errors) {
	ports, ok := f["ports"].([]any)
	delete(f, "ports")
	if !ok {
		return
	}
	definitions := []any{}
	for _, p := range ports {
		definitions = append(definitions, map[string]any{"port": p, "protocol": "tcp"})
	}
	if given, ok := f["portDefinitions"].([]any); ok {
		for i, d := range given {
			if m, ok := d.(map[string]any); len(given) != len(ports) || ok && !reflect.DeepEqual(m["port"], ports[i]) {
				errs.add("/ports", "cannot be used together with portDefinitions")
				return
			}
		}
		return
	}
	f["portDefinitions"] = definitions
}

var archive = regexp.MustCompile(`\.(tar|tar\.gz|tar\.bz2|tar\.xz|gz|tgz|tbz2|txz|zip)$`)

// modernURIs: uris were texts alone, and unpacked by their endings.
func modernURIs(f map[string]any, errs *Errors) {
	uris, ok := f["uris"].([]any)
	delete(f, "uris")
	if !ok || len(uris) == 0 {
		return
	}
	if given, ok := f["fetch"].([]any); ok && len(given) > 0 {
		errs.add("/uris", "cannot be used together with fetch")
		return
	}
	var fetch []any
	for _, u := range uris {
		text, _ := u.(string)
		fetch = append(fetch, map[string]any{"uri": u, "extract": archive.MatchString(text)})
	}
	f["fetch"] = fetch
}

// modernDocker: networks and port mappings were Docker's.
func modernDocker(f map[string]any, errs *Errors) {
	container, _ := f["container"].(map[string]any)
	docker, _ := container["docker"].(map[string]any)
	if docker == nil {
		return
	}
	mappings, mapped := docker["portMappings"]
	network, _ := docker["network"].(string)
	delete(docker, "portMappings")
	delete(docker, "network")
	if docker["credential"] != nil {
		errs.add("/container/docker/credential", "is not supported any more: use pullConfig")
	}
	if _, both := container["portMappings"]; mapped && both {
		errs.add("/container/docker/portMappings", "cannot be used together with container.portMappings")
	} else if mapped && network != "HOST" {
		container["portMappings"] = mappings
	}
	if network == "" {
		return
	}
	if f["networks"] != nil {
		errs.add("/container/docker/network", "cannot be used together with networks")
		return
	}
	mode := map[string]string{"HOST": HostNetwork, "BRIDGE": BridgeNetwork, "USER": ContainerNetwork}[network]
	switch {
	case mode == "":
		errs.add("/container/docker/network", "%q is none of HOST, BRIDGE, USER", network)
	case mode == ContainerNetwork && f["ipAddress"] != nil: // it names the network
	default:
		f["networks"] = []any{map[string]any{"mode": mode}}
	}
}

// modernAddress: an address of one's own was asked for apart, with the ports to be discovered.
func modernAddress(f map[string]any, errs *Errors) {
	address, ok := f["ipAddress"].(map[string]any)
	delete(f, "ipAddress")
	if !ok {
		return
	}
	if f["networks"] != nil {
		errs.add("/ipAddress", "cannot be used together with networks")
		return
	}
	network := map[string]any{"mode": ContainerNetwork}
	if name, ok := address["networkName"]; ok {
		network["name"] = name
	}
	if labels, ok := address["labels"]; ok {
		network["labels"] = labels
	}
	f["networks"] = []any{network}
	discovery, _ := address["discovery"].(map[string]any)
	ports, _ := discovery["ports"].([]any)
	if len(ports) == 0 {
		return
	}
	container, _ := f["container"].(map[string]any)
	if container == nil {
		container = map[string]any{"type": MesosContainer}
		f["container"] = container
	}
	if container["portMappings"] != nil {
		return
	}
	var mappings []any
	for _, p := range ports {
		if p, ok := p.(map[string]any); ok {
			mappings = append(mappings, map[string]any{"containerPort": p["number"], "protocol": p["protocol"], "name": p["name"]})
		}
	}
	container["portMappings"] = mappings
}

// New returns the App that the fields define, with all defaults.
func (f Fields) New() (*App, error) {
	resident := strings.Contains(fmt.Sprint(f["container"]), "persistent:") || strings.Contains(fmt.Sprint(f["container"]), "external:")
	a := &App{
		Instances: 1, CPUs: 1, Mem: 128, Role: "*",
		BackoffSeconds: 1, BackoffFactor: 1.15, MaxLaunchDelaySeconds: 300,
		KillSelection: YoungestFirst, UpgradeStrategy: UpgradeStrategy{1, 1},
	}
	if resident {
		a.UpgradeStrategy, a.UnreachableStrategy = UpgradeStrategy{0.5, 0}, Unreachable{Disabled: true}
	}
	text, err := json.Marshal(f)
	if err != nil {
		return nil, err
	}
	if err := json.Unmarshal(text, a); err != nil {
		return nil, typeError(err)
	}
	a.complete()
	return a, a.validate()
}

// Merge returns an App that has these fields, and the others of another.
func (f Fields) Merge(old *App) (*App, error) {
	text, err := json.Marshal(old)
	if err != nil {
		return nil, err
	}
	var all map[string]any
	if err := json.Unmarshal(text, &all); err != nil {
		return nil, err
	}
	if f["cmd"] != nil { // one takes the place of the other
		delete(all, "args")
	}
	if f["args"] != nil {
		delete(all, "cmd")
	}
	if f["networks"] != nil { // the ports are of another kind then
		delete(all, "portDefinitions")
	}
	delete(all, "version")
	delete(all, "versionInfo")
	maps.Copy(all, f)
	return Fields(all).New()
}

// complete fills in what depends on other fields.
func (a *App) complete() {
	a.ID = Path(a.ID, "/")
	for i, d := range a.Dependencies {
		a.Dependencies[i] = Path(d, a.ID+"/") // ../db is beside it
	}
	if a.Labels == nil {
		a.Labels = map[string]string{}
	}
	if a.Role == "*" { // Marathon had one role, which nodes for the public were reserved for
		if i := slices.IndexFunc(a.AcceptedResourceRoles, func(r string) bool { return r != "*" }); i >= 0 {
			a.Role = a.AcceptedResourceRoles[i]
		}
	}
	if a.Role == "*" && a.Resident() {
		a.Role = "services" // nothing can be reserved for *
	}
	if len(a.Networks) == 0 {
		a.Networks = []Network{{Mode: HostNetwork}}
	}
	if c := a.Container; c != nil {
		if c.Type == "" {
			if c.Type = DockerContainer; c.Docker == nil {
				c.Type = MesosContainer
			}
		}
		if c.Volumes == nil {
			c.Volumes = []Volume{}
		}
		for i, v := range c.Volumes {
			if v.Mode == "" && v.Secret == "" {
				c.Volumes[i].Mode = "RW"
			}
		}
		if c.Docker != nil && c.Docker.Parameters == nil {
			c.Docker.Parameters = []Parameter{}
		}
	}
	if a.Pod != nil {
		a.Pod.complete(a)
		return
	}
	a.completePorts()
	for i := range a.HealthChecks {
		h := &a.HealthChecks[i]
		if h.Protocol != "COMMAND" && h.Port == nil && h.PortIndex == nil {
			h.PortIndex = new(int)
		}
		if strings.HasSuffix(h.Protocol, "HTTP") || strings.HasSuffix(h.Protocol, "HTTPS") {
			if h.Path == "" {
				h.Path = "/"
			}
		}
	}
	if a.Executor != "" && a.Executor != "//cmd" && a.ExecutorResources == nil {
		a.ExecutorResources = &Amounts{CPUs: 0.1, Mem: 32, Disk: 10}
	}
	if a.Labels["MARATHON_SINGLE_INSTANCE_APP"] == "true" {
		a.UpgradeStrategy = UpgradeStrategy{}
	}
}

func (a *App) completePorts() {
	if a.Mode() == HostNetwork {
		if a.PortDefinitions == nil {
			a.PortDefinitions = []Port{{Protocol: "tcp", Name: "default"}}
		}
		return
	}
	if a.Container == nil {
		a.Container = &Container{Type: MesosContainer, Volumes: []Volume{}}
	}
	c := a.Container
	if c.PortMappings == nil {
		c.PortMappings = []PortMapping{{Protocol: "tcp", Name: "default"}}
	}
	for i := len(c.PortMappings); i < len(a.PortDefinitions) && len(c.PortMappings) > 0; i++ {
		p := a.PortDefinitions[i]
		c.PortMappings = append(c.PortMappings, PortMapping{ServicePort: p.Port, Protocol: p.Protocol, Name: p.Name, Labels: p.Labels})
	}
	a.PortDefinitions = nil
	if a.Mode() == BridgeNetwork {
		for i := range c.PortMappings {
			if c.PortMappings[i].HostPort == nil {
				c.PortMappings[i].HostPort = new(int)
			}
		}
	}
}

// Path returns an ID as it is below a group, which ends with a slash. "..", too, means what it
// does for files.
func Path(id, group string) string {
	if !strings.HasPrefix(id, "/") {
		id = group + id
	}
	var parts []string
	for p := range strings.SplitSeq(id, "/") {
		switch {
		case p == "..":
			parts = parts[:max(0, len(parts)-1)]
		case p != "" && p != ".":
			parts = append(parts, p)
		}
	}
	return "/" + strings.Join(parts, "/")
}

// whole: gpus cannot be divided.
func whole(v float64) bool { return v == math.Trunc(v) }
