package network

import (
	"context"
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
	"muster/node/netmap"
	"muster/node/network/diagnose"
	"muster/node/problems"
)

func checkCommand() *cobra.Command {
	c := cli.Command("check FROM TO", "Find out why a node or service cannot reach another", cli.ExactArgs("FROM", "TO"),
		func(c *cobra.Command, nodes *client.Client, args []string) error {
			result, err := check(c.Context(), nodes, args[0], args[1])
			if err != nil {
				return err
			}
			if err := output.Show(c, result, func(out *output.Printer) { printSteps(out, result) }); err != nil {
				return err
			}
			if result.Failed != "" {
				return fmt.Errorf("the check failed at the step %q", result.Failed)
			}
			return nil
		})
	c.Long = `Checks each step on the way from FROM to TO with real packets, and stops at the first that fails.

FROM and TO are nodes or services. A service is an ID such as /shop/db, or a name such as db.shop.muster.
TO may end in a TCP port; the default is the service's first one. If FROM is a service, the check starts
at the node of its first instance.

The exit code is 1 if a step fails.`
	c.Example = `  muster network check cloud shop-1
  muster network check cloud /shop/db:5432
  muster network check /shop/web /shop/db`
	return c
}

func printSteps(out *output.Printer, result diagnose.Result) {
	var rows [][]string
	for _, s := range result.Steps {
		rows = append(rows, []string{s.Check, string(s.Verdict), s.What})
		if s.Do != "" {
			rows = append(rows, []string{"", "→", s.Do})
		}
	}
	out.Table([]string{"STEP", "VERDICT", "FINDING"}, rows)
}

func check(ctx context.Context, nodes *client.Client, fromText, toText string) (result diagnose.Result, err error) {
	home, err := cli.Home(ctx, nodes)
	if err != nil {
		return result, err
	}
	if home != "" {
		return result, fmt.Errorf("you are limited to group %s, and the check reads the network state of whole nodes: "+
			"ask an admin, or see your services' addresses and allowed clients with `muster network services`", home)
	}

	var members apitypes.NodesView
	if err := nodes.GetJSON(ctx, "/muster/v1/nodes", &members); err != nil {
		return result, err
	}
	from, err := parseEnd(members, fromText)
	if err != nil {
		return result, err
	}
	to, err := parseEnd(members, toText)
	if err != nil {
		return result, err
	}
	if from.port != 0 {
		return result, fmt.Errorf("invalid FROM %q: only TO can have a port", fromText)
	}
	cluster := remote{nodes, members}
	if from.service != "" {
		if from.node, err = cluster.locate(ctx, members, from.service, fromText); err != nil {
			return result, err
		}
	}
	switch {
	case to.service != "":
		request := diagnose.ServiceCheck{From: from.node, Client: from.service, Service: to.service, Port: to.port}
		return diagnose.CheckService(ctx, cluster, request), nil
	case from.node == to.node:
		return result, fmt.Errorf("both ends are on %s, so no packet would use the tunnel", to.node.Name)
	}
	return diagnose.CheckNodes(ctx, cluster, from.node, to.node), nil
}

// end is the source or destination of `muster network check`: a node, or a service with an optional port.
type end struct {
	node    diagnose.Node
	service string
	port    uint16
}

// parseEnd resolves a command-line argument to a node or a service. If both have the name, the node is chosen.
func parseEnd(members apitypes.NodesView, text string) (e end, err error) {
	n, err := apitypes.ResolveNode(members.Nodes, apitypes.NodeView.Identifiers, text)
	if unknown, ok := errors.AsType[*apitypes.NameError](err); ok && !unknown.Several {
		e.service, e.port, err = diagnose.ParseService(text)
		return e, err
	}
	return end{node: diagnose.Node{ID: netmap.NodeID(n.Peer), Name: n.Name}}, err
}

// remote implements diagnose.Cluster by sending requests to the API of one node.
type remote struct {
	nodes   *client.Client
	members apitypes.NodesView
}

// locate returns the node that runs the first instance of a service.
func (r remote) locate(ctx context.Context, members apitypes.NodesView, name, text string) (diagnose.Node, error) {
	// Ask the leader, which has the network map even if it is not itself part of the cluster network.
	var list diagnose.ServiceList
	path := cli.NodePath(diagnose.ServicesPath, string(members.Leader), url.Values{"name": {name}})
	if err := r.nodes.GetJSON(ctx, path, &list); err != nil {
		return diagnose.Node{}, err
	}
	if len(list.Services) == 0 {
		return diagnose.Node{}, fmt.Errorf("%q is neither a node nor a service in the cluster network", text)
	}
	for _, b := range list.Services[0].Backends {
		if e, err := parseEnd(members, string(b.Node)); err == nil && e.service == "" {
			return e.node, nil
		}
	}
	return diagnose.Node{}, fmt.Errorf("%q has no running instance", text)
}

func (r remote) Status(ctx context.Context, node diagnose.Node, peers string) (*diagnose.Status, error) {
	var s diagnose.Status
	err := r.nodes.GetJSON(ctx, cli.NodePath(diagnose.StatusPath, string(node.ID), url.Values{"peers": {peers}}), &s)
	isConfined := func(m apitypes.NodeView) bool { return string(m.Peer) == string(node.ID) && m.Confined }
	if slices.ContainsFunc(r.members.Nodes, isConfined) {
		s.Node = node.Name
		for i, p := range s.Problems {
			s.Problems[i].Do = problems.UnverifiedAdvice + p.Do
		}
	}
	return &s, cli.DescribeError(err, r.nodes)
}

func (r remote) Services(ctx context.Context, node netmap.NodeID) ([]diagnose.Service, error) {
	var list diagnose.ServiceList
	err := r.nodes.GetJSON(ctx, cli.NodePath(diagnose.ServicesPath, string(node), nil), &list)
	return list.Services, cli.DescribeError(err, r.nodes)
}

func (r remote) Probe(ctx context.Context, node netmap.NodeID, query url.Values) (*diagnose.Probe, error) {
	var p diagnose.Probe
	err := r.nodes.SendJSON(ctx, http.MethodPost, cli.NodePath(diagnose.ProbePath, string(node), query), nil, &p)
	return &p, cli.DescribeError(err, r.nodes)
}
