package tasks

import (
	"fmt"
	"net/http"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"muster/cmd/muster/cli"
	"muster/cmd/muster/deffile"
	"muster/cmd/muster/serviceclient"
	"muster/isolate/image/format"
	"muster/node/client"
)

// runAsService creates the service for --detach, or updates the one with the same name, and waits until it is ready.
func (o runOptions) runAsService(c *cobra.Command, nodes *client.Client) error {
	definition, err := o.serviceDefinition()
	if err != nil {
		return err
	}
	home, err := cli.Home(c.Context(), nodes)
	if err != nil {
		return err
	}
	definition["id"] = "/" + strings.TrimPrefix(home.Path(o.serviceName()), "/")

	if err := deffile.Check(c.Context(), nodes, definition); err != nil {
		return err
	}
	put := serviceclient.Change{Method: http.MethodPut, Path: "/v2/apps", Body: []any{definition}}
	return cli.FormatAPIError(put.Submit(c, nodes, false))
}

func (o runOptions) serviceName() string {
	return strings.ToLower(strings.ReplaceAll(o.taskName(), "_", "-"))
}

func (o runOptions) serviceDefinition() (map[string]any, error) {
	out := map[string]any{
		"id":        "/" + o.serviceName(),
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
	env := map[string]string{}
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
	ports, fixed, err := o.servicePorts()
	if err != nil {
		return nil, err
	}
	container := map[string]any{"type": "MESOS"}
	if o.image != "" {
		container["docker"] = map[string]any{"image": o.image}
		out["container"] = container
	}
	if o.network != "" {
		container["portMappings"], out["container"] = ports, container
		out["networks"] = []any{map[string]any{"mode": "container/bridge"}}
	} else {
		out["portDefinitions"], out["requirePorts"] = ports, fixed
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

// servicePorts returns the port definitions for the host network, or the port mappings for a bridge network. fixed
// reports whether any port has an explicit number.
func (o runOptions) servicePorts() (ports []any, fixed bool, err error) {
	ports = []any{}
	for _, text := range o.ports {
		name, number, numbered := strings.Cut(text, "=")
		p := map[string]any{"name": name}
		if numbered {
			n, err := strconv.Atoi(number)
			if err != nil || n < 1 || n > 65535 {
				return nil, false, fmt.Errorf("invalid --port %q: expecting NAME or NAME=NUMBER, with a number from 1 to 65535", text)
			}
			fixed = true
			p[map[bool]string{true: "containerPort", false: "port"}[o.network != ""]] = n
		}
		ports = append(ports, p)
	}
	return ports, fixed, nil
}
