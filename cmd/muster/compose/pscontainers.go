package compose

import (
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"muster/cmd/muster/compose/dockercli"
)

// psFlags are Docker Compose's flags of ps, which select and format containers instead of services.
type psFlags struct {
	all, quiet, services bool
	states               []string
	filter, format       string
}

func (f *psFlags) add(c *cobra.Command) {
	c.Flags().BoolVarP(&f.all, "all", "a", false, "include stopped containers, and those of muster compose run")
	c.Flags().BoolVarP(&f.quiet, "quiet", "q", false, "print only the task IDs of the containers")
	c.Flags().BoolVar(&f.services, "services", false, "print only the names of the services that have containers")
	c.Flags().StringArrayVar(&f.states, "status", nil, "select containers that are created, running, restarting or exited")
	c.Flags().StringVar(&f.filter, "filter", "", "status=STATUS is the same as --status")
	c.Flags().StringVar(&f.format, "format", "table",
		"json, or a template such as {{.Name}}, to print one line for each container")
}

func (c container) active() bool { return c.State == stateRunning || c.State == stateRestarting }

func (f *psFlags) selectContainers(d *deployed) ([]container, error) {
	if state, ok := strings.CutPrefix(f.filter, "status="); ok {
		f.states = append(f.states, state)
	} else if f.filter != "" {
		return nil, fmt.Errorf("--filter: got %q, expected status=STATUS", f.filter)
	}
	return slices.DeleteFunc(d.containers(), func(c container) bool {
		if f.states != nil {
			return !slices.Contains(f.states, c.State)
		}
		return !f.all && !c.active()
	}), nil
}

func (f *psFlags) print(c *cobra.Command, list []container) error {
	switch {
	case f.quiet:
		f.format, list = "{{.ID}}", slices.DeleteFunc(list, func(c container) bool { return c.ID == "" })
	case f.services:
		f.format, list = "{{.Service}}", slices.CompactFunc(list, func(a, b container) bool { return a.Service == b.Service })
	}
	return dockercli.Print(c.OutOrStdout(), f.format, list)
}
