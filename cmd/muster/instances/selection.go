package instances

import (
	"errors"
	"fmt"
	"slices"

	"github.com/spf13/cobra"

	"muster/cmd/muster/output"
	"muster/cmd/muster/resolve"
	"muster/cmd/muster/serviceclient"
	"muster/node/client"
	"muster/node/frameworks/services/marathon"
)

// Commands returns subcommands of "service".
func Commands() []*cobra.Command { return []*cobra.Command{logsCommand(), execCommand()} }

var errOffline = errors.New("the node is offline")

// selection is a service with the nodes that a command applies to.
type selection struct {
	*resolve.Selection
	app *marathon.App
}

// selectNodes reads a service and its nodes. The number of requests does not depend on the number of instances.
func selectNodes(c *cobra.Command, nodes *client.Client, id string) (s selection, err error) {
	if s.app, err = serviceclient.GetApp(c, nodes, id); err == nil {
		s.Selection, err = resolve.SelectOfService(c, nodes, s.app.ID)
	}
	return s, err
}

// check rejects selectors that match nothing, or that name a node without the service.
func (s selection) check(c *cobra.Command) error {
	if s.Warning != "" {
		output.Notef(c, "muster: warning: %s", s.Warning)
	}
	if s.Misses() {
		return s.Check(s.app.ID, resolve.AgentsOf(s.app))
	}
	return nil
}

// tasks returns the current instances on the selected nodes.
func (s selection) tasks() []marathon.Task {
	return slices.DeleteFunc(slices.Clone(*s.app.Tasks), func(t marathon.Task) bool { return !s.Includes(t.SlaveID) })
}

// label identifies an instance by its host and first port.
func label(t marathon.Task) string {
	if len(t.Ports) > 0 {
		return fmt.Sprintf("%s:%d", t.Host, t.Ports[0])
	}
	return t.Host
}
