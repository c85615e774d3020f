package migrate

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"net"
	"os"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"go.yaml.in/yaml/v3"

	"muster/cmd/muster/output"
	"muster/node/config"
)

// Command returns the "migrate" command.
func Command() *cobra.Command {
	c := &cobra.Command{
		Use: "migrate [PATH…] [-- FLAG…]", Short: "Convert Mesos flags to muster settings",
		Long: `Reads the flags of mesos-master and mesos-agent and prints the equivalent muster settings, with a
comment for each flag that has no equivalent. It changes nothing.

PATH is a directory with one file per flag (such as /etc/mesos-master), a file of environment
variables (such as /etc/default/mesos), or a systemd unit. Without arguments, it reads this
machine's Mesos configuration.`,
		Example: `  muster node migrate > /etc/muster/muster.yaml
  muster node migrate -- mesos-agent --ip=10.0.0.7 --attributes=rack:a`,
		RunE: func(c *cobra.Command, args []string) error {
			paths, words := args, []string(nil)
			if at := c.ArgsLenAtDash(); at >= 0 {
				paths, words = args[:at], args[at:]
			}
			all := commandLine("the command line", words)
			for _, path := range paths {
				flags, err := read(path)
				if err != nil {
					return err
				}
				all = append(all, flags...)
			}
			if len(args) == 0 {
				var err error
				if all, err = discoverFlags(os.Environ()); err != nil {
					return err
				}
			}
			r := convert(all)
			return output.Show(c, r, func(p *output.Printer) { p.Err = r.write(p.W) })
		},
	}
	output.AddFlag(c)
	return c
}

// result is the outcome of converting flags.
type result struct {
	Settings map[string]string `json:"settings"`
	Notes    []string          `json:"notes"` // flags that were not converted, with the reasons
}

func (r *result) note(g mesosFlag, format string, args ...any) {
	r.Notes = append(r.Notes, fmt.Sprintf("%s=%s (%s): ", g.name, strings.Join(strings.Fields(g.value), " "), g.from)+fmt.Sprintf(format, args...))
}

// convert converts master and agent flags to one set of settings, because a muster node has both roles.
func convert(all []mesosFlag) *result {
	r := &result{Settings: map[string]string{}, Notes: []string{}}
	known := settings()
	at := map[string]string{} // IP and port flags, which are combined into address settings below
	for _, g := range all {
		side := map[bool]string{true: "agent_", false: ""}[g.agent]
		switch g.name {
		case "ip", "port", "advertise_ip", "advertise_port":
			at[side+g.name] = g.value
			continue
		}
		how, special := rules[g.name]
		set := map[string]string{}
		var err error
		switch {
		case special && how.all != nil:
			set, err = how.all(g.value)
		case special && how.text != nil:
			set[how.set], err = how.text(g.value)
		case special && how.set != "":
			set[how.set] = g.value
		case special:
			r.note(g, "%s", how.why)
		case known[g.name].Key != "":
			set[g.name] = g.value
		default:
			r.note(g, "Mesos has no such flag")
		}
		for _, name := range slices.Sorted(maps.Keys(set)) {
			r.set(g, name, set[name], &err)
		}
		if err != nil {
			r.note(g, "NOT CONVERTED: %v", err)
		}
	}
	for setting, names := range map[string][3]string{
		"api": {"ip", "port", "5050"}, "agent_api": {"agent_ip", "agent_port", "5051"},
		"advertise_api": {"advertise_ip", "advertise_port", "5050"}, "advertise_agent_api": {"agent_advertise_ip", "agent_advertise_port", "5051"},
	} {
		ip, port := at[names[0]], at[names[1]]
		if ip == "" && port == "" {
			continue
		}
		if ip == "" {
			ip = "0.0.0.0"
		}
		if port == "" {
			port = names[2]
		}
		r.Settings[setting] = net.JoinHostPort(ip, port)
	}
	return r
}

// set stores a setting if its value is valid for the daemon. Otherwise it stores the validation error in *err.
func (r *result) set(g mesosFlag, name, value string, err *error) {
	if value == "" || *err != nil {
		return
	}
	if was, twice := r.Settings[name]; twice && was != value {
		*err = fmt.Errorf("%s is already set to %s", name, was)
		return
	}
	var trial config.Config
	if wrong := settings()[name].Set(&trial, value); wrong != nil && !errors.Is(wrong, fs.ErrNotExist) { // a referenced file may exist only on the target machine
		*err = fmt.Errorf("%s: %w", name, wrong)
		return
	}
	r.Settings[name] = value
}

func (r *result) write(w io.Writer) error {
	var b strings.Builder
	if len(r.Settings) > 0 {
		text, err := yaml.Marshal(r.Settings)
		if err != nil {
			return err
		}
		b.Write(text)
	}
	if api := r.Settings["api"]; api != "" && !strings.HasPrefix(api, "127.") && r.Settings["secrets"] == "" {
		r.Notes = append(r.Notes, "api: the address is reachable from other hosts, so the daemon requires `secrets`: a file of principals and secrets, in Mesos's JSON format or one pair per line")
	}
	if len(r.Notes) > 0 {
		b.WriteString("\n# Flags without an equivalent setting:\n")
	}
	for _, note := range r.Notes {
		output.Fprintf(&b, "# %s\n", note)
	}
	_, err := io.WriteString(w, b.String())
	return err
}
