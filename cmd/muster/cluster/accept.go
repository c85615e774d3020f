package cluster

import (
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"

	"github.com/spf13/cobra"

	"muster/cmd/muster/cli"
	"muster/cmd/muster/output"
	"muster/node/apitypes"
	"muster/node/client"
)

func nodeAcceptCommand() *cobra.Command {
	var onlyResources bool
	var machine string
	run := func(c *cobra.Command, nodes *client.Client, args []string) error {
		if c.Flags().Changed("machine") {
			return acceptMachine(c, nodes, args[0], machine)
		}
		m, err := fetchMember(c, nodes, args[0])
		if err != nil {
			return err
		}
		action, what := "/accept", "tasks, volumes and resources"
		if onlyResources {
			action, what = "/accept-resources", "resources, attributes, hostname and zone"
		}
		if err := nodes.SendJSON(c.Context(), http.MethodPost, membersPath+"/"+m.Peer+action, nil, nil); err != nil {
			return err
		}
		return output.Result(c, m, "The leader accepts the %s that %s reports next.", what, m.Name)
	}
	c := cli.Command("accept NODE", "Accept a worker's unproven work or changed resources", cli.ExactlyOneArg("NODE"), run)
	c.Long = `In a secured cluster, the leader ignores the tasks and volumes of a worker that cannot prove that they were
placed on it. This command makes the leader trust the node's next registration.

Use it only for a machine that you trust. The node can claim the instances of any service.

The leader also ignores added resources, and changes of a worker's attributes, hostname and zone. Use
--resources to accept only those.

If a node's disk was cloned and the cluster rejects the wrong machine, use --machine with the ID from
"muster status". The node continues with that machine's volumes, and the other machine is rejected.`
	c.Example = `  muster node accept shop7
  muster node accept shop7 --resources`
	c.Flags().BoolVar(&onlyResources, "resources", false, "accept only the node's resources, attributes, hostname and zone")
	c.Flags().StringVar(&machine, "machine", "", "accept only the machine with this ID, which is rejected as a clone")
	c.MarkFlagsMutuallyExclusive("machine", "resources")
	return c
}

// acceptMachine tries the members of the quorum in turn, because a rejected machine may reach only some of them.
func acceptMachine(c *cobra.Command, nodes *client.Client, name, machine string) error {
	var view apitypes.NodesView
	if err := nodes.GetJSON(c.Context(), nodesPath, &view); err != nil {
		return err
	}
	member, err := apitypes.ResolveNode(view.Nodes, apitypes.NodeView.Identifiers, name)
	if err != nil {
		return err
	}
	errs := []error{errors.New("no voter has accepted the machine: see `muster status` for its current ID")}
	for _, n := range view.Nodes {
		if !n.Alive || !slices.Contains([]string{"leader", "voter", "standby"}, n.Role) {
			continue
		}
		query := url.Values{"node": {string(n.Peer)}, "machine": {machine}}
		path := membersPath + "/" + string(member.Peer) + "/accept-machine?" + query.Encode()
		if err := nodes.SendJSON(c.Context(), http.MethodPost, path, nil, nil); err != nil {
			errs = append(errs, fmt.Errorf("%s: %w", n.Name, err))
			continue
		}
		return output.Result(c, member,
			"The machine %s becomes %s within a minute. Turn the other machine off.", machine, member.Name)
	}
	return errors.Join(errs...)
}
