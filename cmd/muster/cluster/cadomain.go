package cluster

import (
	"context"
	"errors"
	"net/http"
	"net/url"

	"github.com/spf13/cobra"

	"muster/cmd/muster/cli"
	"muster/cmd/muster/output"
	"muster/node/client"
	"muster/node/network/ingress/certs"
)

func downloadIngressCAs(ctx context.Context, nodes *client.Client) ([]byte, error) {
	var ca certs.CAView
	err := nodes.SendJSON(ctx, http.MethodGet, certs.CAPath, nil, &ca)
	if cli.HasStatus(err, http.StatusNotFound) { // a node of 0.7.0
		return nil, errors.New("the ingress CA is not available until the nodes are upgraded to 0.8.0")
	}
	return []byte(ca.PEM), err
}

func caDomainCommand() *cobra.Command {
	c := &cobra.Command{Use: "domain", Short: "Manage the domains for which the ingress CA signs certificates"}
	c.AddCommand(caDomainListCommand(), caDomainAddCommand(), caDomainRemoveCommand())
	return c
}

func caDomainListCommand() *cobra.Command {
	list := func(c *cobra.Command, nodes *client.Client) error {
		return cli.Show(c, nodes, certs.CAPath, func(out *output.Printer, ca certs.CAView) {
			for _, domain := range ca.Domains {
				out.Line("%s", domain)
			}
		})
	}
	c := cli.QueryCommand("list", "List the domains of the ingress CA", list)
	c.Long = `The ingress CA signs certificates for the hosts of routes in these domains and their subdomains.
Clients that trust it reject its certificates for any other name.`
	c.Example = `  muster cluster ca domain list`
	return c
}

func caDomainAddCommand() *cobra.Command {
	add := func(c *cobra.Command, nodes *client.Client, args []string) error {
		return changeDomain(c, nodes, http.MethodPut, args[0], "The ingress CA signs for %s and its subdomains. "+
			"Give its clients the new output of `muster cluster ca export --ingress`.")
	}
	c := cli.Command("add DOMAIN", "Add a domain and its subdomains to the ingress CA", cli.ExactArgs("DOMAIN"), add)
	c.Long = `Every deployer can then get a certificate for any free host in the domain. Clients accept it once
they have the new output of "muster cluster ca export --ingress". Their earlier file remains valid
for the earlier domains.`
	c.Example = `  muster cluster ca domain add apps.corp.lan`
	return c
}

func caDomainRemoveCommand() *cobra.Command {
	remove := func(c *cobra.Command, nodes *client.Client, args []string) error {
		return changeDomain(c, nodes, http.MethodDelete, args[0], "Removed %s from the domains of the ingress CA.")
	}
	c := cli.Command("rm DOMAIN", "Remove a domain from the ingress CA", cli.ExactArgs("DOMAIN"), remove)
	c.Long = `The hosts in the domain lose their certificates from the ingress CA. Clients trust that CA for the
domain until they have the new output of "muster cluster ca export --ingress".`
	c.Example = `  muster cluster ca domain rm example.net`
	return c
}

// changeDomain sends a request for a domain. The format of the result has one verb, for the domain.
func changeDomain(c *cobra.Command, nodes *client.Client, method, domain, result string) error {
	path := certs.CADomainsPath + url.PathEscape(domain)
	return cli.Send(c, nodes, method, path, nil, func(out *output.Printer, _ certs.CAView) { out.Line(result, domain) })
}
