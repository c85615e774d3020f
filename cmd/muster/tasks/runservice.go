package tasks

import (
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"muster/cmd/muster/cli"
	"muster/cmd/muster/compose/translate"
	"muster/cmd/muster/deffile"
	"muster/cmd/muster/resolve"
	"muster/cmd/muster/serviceclient"
	"muster/isolate/image/format"
	"muster/node/client"
	"muster/node/frameworks/definition"
	"muster/node/frameworks/placement"
)

// detachedRun holds what --detach knows about the cluster before it deploys its service.
type detachedRun struct {
	o     runOptions
	cmd   *cobra.Command
	nodes *client.Client

	id       string
	deployed *definition.App      // nil for a new service
	running  int                  // instances of deployed
	eligible []resolve.ActiveNode // set only if the service has an image or ports
}

// runAsService creates the service for --detach, or updates the one with the same name, and waits until it is ready.
func (o runOptions) runAsService(c *cobra.Command, nodes *client.Client) error {
	d, err := newDetachedRun(c, nodes, o)
	if err != nil {
		return cli.FormatAPIError(err)
	}
	network, err := d.chooseServiceNetwork()
	if err != nil {
		return err
	}
	volumes, err := d.chooseVolumes()
	if err != nil {
		return err
	}
	service, err := o.serviceDefinition(network, volumes)
	if err != nil {
		return err
	}
	service["id"] = d.id

	if err := deffile.Check(c.Context(), nodes, service); err != nil {
		return err
	}
	put := serviceclient.Change{Method: http.MethodPut, Path: "/v2/apps", Body: []any{service}}
	return cli.FormatAPIError(put.Submit(c, nodes, false))
}

func newDetachedRun(c *cobra.Command, nodes *client.Client, o runOptions) (detachedRun, error) {
	d := detachedRun{o: o, cmd: c, nodes: nodes}
	home, err := cli.Home(c.Context(), nodes)
	if err != nil {
		return d, err
	}
	d.id = "/" + strings.TrimPrefix(home.Path(o.serviceName()), "/")

	deployed, err := serviceclient.GetApp(c, nodes, d.id)
	if err == nil {
		d.deployed = deployed.App
		d.running = len(*deployed.Tasks)
	} else if !cli.HasStatus(err, http.StatusNotFound) {
		return d, err
	}
	if o.image == "" && len(o.ports) == 0 {
		return d, nil
	}
	d.eligible, err = o.eligibleNodes(c.Context(), nodes)
	return d, err
}

func (o runOptions) serviceName() string {
	return strings.ToLower(strings.ReplaceAll(o.taskName(), "_", "-"))
}

func (o runOptions) serviceDefinition(network serviceNetwork, volumes []definition.Volume) (map[string]any, error) {
	out := map[string]any{
		"instances": o.instances, "cpus": o.cpus, "mem": o.mem, "disk": o.disk, "role": o.role,
	}
	if o.shell {
		out["cmd"] = strings.Join(o.argv, " ")
	} else if len(o.argv) > 0 {
		out["args"] = o.argv
	}
	if len(o.pools) > 0 {
		out["pools"] = o.pools
	}
	if o.target.Hostname != "" {
		out["constraints"] = [][]string{{"hostname", "IS", o.target.Hostname}}
	} else if len(network.avoided) > 0 {
		out["constraints"] = []definition.Constraint{translate.AvoidingNodes(network.avoided)}
	}
	if o.revocable {
		out["revocable"] = true
	}
	if o.cpuClass != "" {
		out["cpuClass"] = o.cpuClass
	}
	if o.user != "" {
		out["user"] = o.user
	}
	ports, err := o.servicePorts()
	if err != nil {
		return nil, err
	}
	env := map[string]string{}
	if network.name == bridgeNetwork { // the variables would hold the host ports instead
		env = placement.FixedPortVariables(&definition.App{PortDefinitions: ports})
	}
	if o.image != "" && out["args"] != nil && !strings.HasPrefix(o.argv[0], "-") { // an option is for the image's program
		env[format.ReplaceCmdVariable] = "true"
	}
	for _, pair := range o.env {
		name, value, ok := strings.Cut(pair, "=")
		if !ok || name == "" {
			return nil, fmt.Errorf("invalid --env %q: expecting NAME=value", pair)
		}
		env[name] = value
	}
	out["env"] = env
	container := map[string]any{"type": "MESOS"}
	if o.image != "" {
		container["docker"] = map[string]any{"image": o.image}
	}
	if len(volumes) > 0 {
		container["volumes"] = volumes
	}
	setNetwork(out, container, network.name, ports)
	if len(container) > 1 {
		out["container"] = container
	}
	if o.check != "" {
		check := map[string]any{"intervalSeconds": 5, "timeoutSeconds": 5, "gracePeriodSeconds": 60}
		if strings.HasPrefix(o.check, "/") {
			check["protocol"], check["path"] = "HTTP", o.check
		} else {
			check["protocol"], check["command"], check["delaySeconds"] = "COMMAND", map[string]string{"value": o.check}, 0
		}
		out["healthChecks"] = []any{check}
	}
	return out, nil
}

// setNetwork adds a network with its ports to a service's definition and to its container.
func setNetwork(service, container map[string]any, network string, ports []definition.Port) {
	service["networks"] = []definition.Network{{Mode: network}}
	if network == hostNetwork {
		service["portDefinitions"] = ports
		service["requirePorts"] = slices.ContainsFunc(ports, func(p definition.Port) bool { return p.Port != 0 })
		return
	}

	if network == clusterNetwork {
		service["networks"] = []definition.Network{{Mode: definition.ContainerNetwork, Name: clusterNetwork}}
	}
	mappings := []definition.PortMapping{}
	for _, p := range ports {
		mappings = append(mappings, definition.PortMapping{Name: p.Name, ContainerPort: p.Port, Protocol: p.Protocol})
	}
	container["portMappings"] = mappings
}

// servicePorts parses --port.
func (o runOptions) servicePorts() ([]definition.Port, error) {
	ports := []definition.Port{}
	for _, text := range o.ports {
		name, number, numbered := strings.Cut(text, "=")
		p := definition.Port{Name: name, Protocol: "tcp"}
		if numbered {
			n, err := strconv.Atoi(number)
			if err != nil || n < 1 || n > 65535 {
				return nil, fmt.Errorf("invalid --port %q: expecting NAME or NAME=NUMBER, with a number from 1 to 65535", text)
			}
			p.Port = n
		}
		ports = append(ports, p)
	}
	return ports, nil
}
