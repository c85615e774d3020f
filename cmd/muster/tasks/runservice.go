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

// InlineDefinition is a service that is defined on the command line of `muster run --detach`.
type InlineDefinition struct {
	Name          string
	Argv          []string
	Shell         bool // Argv is a shell command line
	User          string
	Role          string
	Image         string
	BridgeNetwork bool // use a bridge network instead of the host network
	Env           []string
	Instances     int
	CPUs          float64
	Mem, Disk     float64  // MiB
	Ports         []string // NAME or NAME=NUMBER
	Check         string   // an HTTP path or a command
	Revocable     bool
	Pools         []string
	Hostname      string // if set, the only host to run on
}

// Run creates the service, or updates the one with the same name, and waits until it is ready.
func (d InlineDefinition) Run(c *cobra.Command, nodes *client.Client) error {
	definition, err := d.definition()
	if err != nil {
		return err
	}
	if err := deffile.CheckSupported(c.Context(), nodes, definition); err != nil {
		return err
	}
	put := serviceclient.Change{Method: http.MethodPut, Path: "/v2/apps", Body: []any{definition}}
	return cli.FormatAPIError(put.Submit(c, nodes, false))
}

func (d InlineDefinition) definition() (map[string]any, error) {
	out := map[string]any{
		"id": "/" + strings.ToLower(strings.ReplaceAll(d.Name, "_", "-")), "instances": d.Instances, "cpus": d.CPUs, "mem": d.Mem, "disk": d.Disk, "role": d.Role,
	}
	if d.Shell {
		out["cmd"] = strings.Join(d.Argv, " ")
	} else if len(d.Argv) > 0 {
		out["args"] = d.Argv
	}
	if len(d.Pools) > 0 {
		out["pools"] = d.Pools
	}
	if d.Hostname != "" {
		out["constraints"] = [][]string{{"hostname", "IS", d.Hostname}}
	}
	if d.Revocable {
		out["revocable"] = true
	}
	if d.User != "" {
		out["user"] = d.User
	}
	env := map[string]string{}
	if d.Image != "" && out["args"] != nil && !strings.HasPrefix(d.Argv[0], "-") { // an option is for the image's program
		env[format.ReplaceCmdVariable] = "true"
	}
	for _, pair := range d.Env {
		name, value, ok := strings.Cut(pair, "=")
		if !ok || name == "" {
			return nil, fmt.Errorf("invalid --env %q: expecting NAME=value", pair)
		}
		env[name] = value
	}
	out["env"] = env
	ports, fixed, err := d.ports()
	if err != nil {
		return nil, err
	}
	container := map[string]any{"type": "MESOS"}
	if d.Image != "" {
		container["docker"] = map[string]any{"image": d.Image}
		out["container"] = container
	}
	if d.BridgeNetwork {
		container["portMappings"], out["container"] = ports, container
		out["networks"] = []any{map[string]any{"mode": "container/bridge"}}
	} else {
		out["portDefinitions"], out["requirePorts"] = ports, fixed
	}
	if d.Check != "" {
		check := map[string]any{"intervalSeconds": 5, "timeoutSeconds": 5, "gracePeriodSeconds": 60}
		if strings.HasPrefix(d.Check, "/") {
			check["protocol"], check["path"] = "HTTP", d.Check
		} else {
			check["protocol"], check["command"], check["delaySeconds"] = "COMMAND", map[string]string{"value": d.Check}, 0
		}
		out["healthChecks"] = []any{check}
	}
	return out, nil
}

// ports returns the port definitions for the host network, or the port mappings for a bridge network. fixed reports
// whether any port has an explicit number.
func (d InlineDefinition) ports() (ports []any, fixed bool, err error) {
	ports = []any{}
	for _, text := range d.Ports {
		name, number, numbered := strings.Cut(text, "=")
		p := map[string]any{"name": name}
		if numbered {
			n, err := strconv.Atoi(number)
			if err != nil || n < 1 || n > 65535 {
				return nil, false, fmt.Errorf("invalid --port %q: expecting NAME or NAME=NUMBER, with a number from 1 to 65535", text)
			}
			fixed = true
			p[map[bool]string{true: "containerPort", false: "port"}[d.BridgeNetwork]] = n
		}
		ports = append(ports, p)
	}
	return ports, fixed, nil
}
