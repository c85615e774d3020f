package service

import (
	"cmp"
	"fmt"
	"net/url"
	"strings"

	"github.com/spf13/cobra"

	"muster/node/client"
	"muster/node/frameworks/definition"
	"muster/node/frameworks/services/marathon"
	"muster/node/network/dns"
)

// getAddresses returns the addresses that the web UI shows too.
func getAddresses(c *cobra.Command, nodes *client.Client, id string) (marathon.Addresses, error) {
	var overview struct{ Addresses marathon.Addresses }
	err := nodes.GetJSON(c.Context(), "/muster/v1/browse/service?id="+url.QueryEscape(id), &overview)
	return overview.Addresses, err
}

// dnsNames omits the Mesos name of a service on the bridge network. That name resolves to the nodes, which do not listen
// on the container's ports.
func dnsNames(a *marathon.App, at marathon.Addresses) string {
	mesosNames := fmt.Sprintf("%s (instance 0: %s)", dns.ServiceName(a.ID), dns.InstanceName(a.ID, 0))
	switch {
	case at.Name == "":
		return mesosNames
	case a.NetworkMode() == definition.BridgeNetwork:
		return fmt.Sprintf("%s (instance 0: 0.%[1]s)", at.Name)
	}
	return at.Name + ", " + mesosNames
}

// networkRows describes a service's addresses and allowed clients.
func networkRows(a *marathon.App, at marathon.Addresses) (rows [][]string) {
	for _, port := range at.Ports {
		rows = append(rows, []string{"address", at.Name + ":" + port + " (within the cluster)"})
	}
	if text := marathon.NodePorts(a.App); text != "" {
		rows = append(rows, []string{"open on nodes", text})
	}
	for _, p := range at.Published {
		text := fmt.Sprintf("%s -> %d (on %s)", strings.Join(p.At, " "), p.TargetPort, p.Nodes)
		rows = append(rows, []string{"publish", text})
	}
	for _, e := range a.Expose {
		rows = append(rows, []string{"expose", describeExpose(e, at)})
		if rules := describeRules(e); rules != "" {
			rows = append(rows, []string{"", "  " + rules})
		}
	}

	if a.Locality != "" {
		rows = append(rows, []string{"locality", "clients reach only the instances of their own " + a.Locality})
	}
	if clients := cmp.Or(at.Clients, strings.Join(a.AllowFrom, " ")); clients != "" { // 0.7.0 does not report Clients
		rows = append(rows, []string{"allow from", clients})
	}
	return rows
}

func describeExpose(e definition.Expose, at marathon.Addresses) string {
	text := e.Address() + " -> " + cmp.Or(string(e.Port), "first port")
	if e.RedirectTo != "" {
		text = e.Address() + " redirects to " + e.RedirectTo
	}
	if e.CertificateSecret != "" {
		text += " (certificate: secret " + e.CertificateSecret + ")"
	} else if e.Host != "" {
		text += " (certificate: " + cmp.Or(e.Certificate, "auto") + ")"
	}

	switch {
	case at.NoIngress:
		return text + "; unreachable, because no ingress node is up"
	case len(at.Ingress) > 0:
		return text + " through " + strings.Join(at.Ingress, ", ")
	}
	return text
}

// describeRules describes which clients a route admits, and how it forwards their requests.
func describeRules(e definition.Expose) string {
	const maxAddresses = 5

	var rules []string
	if n := len(e.AllowAddresses); n > maxAddresses {
		rules = append(rules, fmt.Sprintf("only from %d addresses and networks", n))
	} else if n > 0 {
		rules = append(rules, "only from "+strings.Join(e.AllowAddresses, ", "))
	}
	if l := e.RateLimit; l != nil {
		rules = append(rules, fmt.Sprintf("at most %g requests/s per client (burst %d)", l.PerSecond, l.EffectiveBurst()))
	}
	if e.PasswordSecret != "" {
		rules = append(rules, "requires a password from "+e.PasswordSecret)
	}
	if e.Login != "" {
		rules = append(rules, "requires sign-in as a user of "+e.Login)
	}

	if e.StripPath {
		rules = append(rules, "strips "+e.Path)
	}
	if e.Sticky {
		rules = append(rules, "sticky sessions")
	}
	if e.CanaryPercent != nil {
		rules = append(rules, fmt.Sprintf("canaries get %d%%", *e.CanaryPercent))
	}
	return strings.Join(rules, "; ")
}
