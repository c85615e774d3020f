package network

import (
	"cmp"
	"fmt"
	"net/netip"
	"net/url"
	"strings"

	"github.com/spf13/cobra"

	"muster/cmd/muster/cli"
	"muster/cmd/muster/output"
	"muster/node/client"
	"muster/node/network/diagnose"
)

func servicesCommand() *cobra.Command {
	var node string
	c := cli.Command("services [SERVICE_NAME]", "List the names and virtual IPs of services", cobra.MaximumNArgs(1),
		func(c *cobra.Command, nodes *client.Client, args []string) (err error) {
			var name string
			if len(args) == 1 {
				home, err := cli.Home(c.Context(), nodes)
				if err != nil {
					return err
				}
				if !strings.Contains(args[0], ".") { // neither a DNS name nor an address
					args[0] = home.Path(args[0])
				}
				if name, _, err = diagnose.ParseService(args[0]); err != nil {
					return err
				}
			}
			var list diagnose.ServiceList
			path := cli.NodePath(diagnose.ServicesPath, node, url.Values{"name": {name}})
			if err := nodes.GetJSON(c.Context(), path, &list); err != nil {
				return err
			}
			if name != "" && len(list.Services) == 0 {
				return fmt.Errorf("no service is called %q in the network map: see `muster network services`", name)
			}
			return output.Show(c, list.Services, func(out *output.Printer) {
				printServices(out, list.Services)
				if name != "" {
					out.Line("")
					printBackends(out, list.Services[0].Backends)
				}
			})
		})
	c.Long = `Lists the services and the VIP labels in a node's network map, with their ready backends and ingress routes.
With SERVICE_NAME, such as db.shop.muster or /shop/db, it also lists the backends of that service.`
	c.Example = `  muster network services`
	cli.AddConditionFlag(c, &node, "node", "node whose map to read (default: the node that --api selects)")
	return c
}

func printServices(out *output.Printer, services []diagnose.Service) {
	var rows [][]string
	for _, s := range services {
		var routes []string
		for _, r := range s.Routes {
			routes = append(routes, cmp.Or(r.Host+r.Path, fmt.Sprintf("tcp:%d", r.Listen)))
		}
		rows = append(rows, []string{
			s.Name, s.VIP.String(), cmp.Or(strings.Join(s.Ports, " "), "-"), fmt.Sprintf("%d/%d", s.Ready, len(s.Backends)),
			cmp.Or(strings.Join(s.AllowFrom, " "), "any"), cmp.Or(strings.Join(routes, " "), "-"),
		})
	}
	out.Table([]string{"NAME", "VIP", "PORTS", "READY", "CLIENTS", "EXPOSED"}, rows)
}

func printBackends(out *output.Printer, backends []diagnose.Backend) {
	var rows [][]string
	for _, b := range backends {
		var at []string
		for _, p := range b.Ports {
			at = append(at, strings.TrimSuffix(netip.AddrPortFrom(b.Address, p.Target).String()+"/"+p.Protocol, "/tcp"))
		}
		rows = append(rows, []string{
			b.Task, cmp.Or(b.NodeName, "(outside the network)"), string(b.State),
			cmp.Or(strings.Join(at, " "), b.Address.String()),
		})
	}
	out.Table([]string{"TASK", "NODE", "STATE", "AT"}, rows)
}
