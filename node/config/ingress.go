package config

import (
	"fmt"
	"net/mail"
	"net/netip"
	"net/url"
	"os"
	"strings"
)

// Ingress holds the settings of the ingress proxy.
type Ingress struct {
	_                struct{} `section:"Ingress"`
	IngressNode      bool     `key:"ingress" help:"publish the services that have expose on this node"`
	IngressListen    string   `key:"ingress_listen" default:"::" help:"IP address that the ingress listens on; :: means all IPv4 and IPv6 addresses"`
	IngressHTTPPort  int      `key:"ingress_http_port" default:"80" help:"port of the ingress for plain HTTP"`
	IngressHTTPSPort int      `key:"ingress_https_port" default:"443" help:"port of the ingress for HTTPS"`
	IngressCertDir   string   `key:"ingress_cert_dir" kind:"dir" unset:"none" help:"directory of certificates for exposed hosts, as PEM files NAME.crt and NAME.key; reloaded without a restart and shared with the other ingress nodes"`
	ACMEEmail        string   `key:"acme_email" unset:"none" help:"contact address for the ACME CA; setting it enables ACME and accepts the CA's terms of service"`
	ACMEDirectory    string   `key:"acme_directory" unset:"Let's Encrypt if acme_email is set, otherwise no ACME" help:"directory URL of the ACME CA that issues certificates for exposed hosts; setting it enables ACME and accepts the CA's terms of service"`
	ACMECAFile       string   `key:"acme_ca_file" kind:"file" unset:"the system's CA certificates" help:"PEM file with the CA certificates that verify the server of acme_directory"`

	IngressTrustedProxies string `key:"ingress_trusted_proxies" list:"," unset:"none" example:"192.0.2.7,10.1.0.0/24" help:"load balancers that may report a client's address and scheme to the ingress, such as {}"`
	IngressProxyProtocol  bool   `key:"ingress_proxy_protocol" help:"require a PROXY protocol header, version 1 or 2, on connections from ingress_trusted_proxies"`

	IngressLoginURL string `key:"ingress_login_url" unset:"the API address of a voter" example:"https://muster.example.org" help:"address of the web UI at which the users of routes with login sign in, such as {}"`
}

// TrustedProxies returns the networks in ingress_trusted_proxies.
func (c Ingress) TrustedProxies() (networks []netip.Prefix, err error) {
	for text := range strings.FieldsSeq(strings.ReplaceAll(c.IngressTrustedProxies, ",", " ")) {
		network, err := netip.ParsePrefix(text)
		if ip, ipErr := netip.ParseAddr(text); ipErr == nil {
			network, err = ip.Prefix(ip.BitLen())
		}
		if err != nil || network.Addr().Is4In6() {
			return nil, fmt.Errorf("%w: ingress_trusted_proxies: got %q, expected an IP address or a network such as 10.1.0.0/24",
				ErrConfig, text)
		}
		networks = append(networks, network)
	}
	return networks, nil
}

const letsEncrypt = "https://acme-v02.api.letsencrypt.org/directory"

// ACMEDirectoryURL returns the directory of the ACME CA, or "" if the operator has not enabled ACME.
func (c Ingress) ACMEDirectoryURL() string {
	if c.ACMEDirectory == "" && c.ACMEEmail != "" {
		return letsEncrypt
	}
	return c.ACMEDirectory
}

// checkIngress validates the settings. Files are checked only on an ingress node, so that all nodes can share one
// configuration file.
func (c Ingress) checkIngress() error {
	if _, err := netip.ParseAddr(c.IngressListen); err != nil {
		return fmt.Errorf("%w: ingress_listen: %q is not an IP address", ErrConfig, c.IngressListen)
	}
	for name, port := range map[string]int{"ingress_http_port": c.IngressHTTPPort, "ingress_https_port": c.IngressHTTPSPort} {
		if port < 1 || port > 65535 {
			return fmt.Errorf("%w: %s: %d is not a port", ErrConfig, name, port)
		}
	}
	if c.IngressHTTPPort == c.IngressHTTPSPort {
		return fmt.Errorf("%w: ingress_https_port: %d is also ingress_http_port", ErrConfig, c.IngressHTTPSPort)
	}
	if trusted, err := c.TrustedProxies(); err != nil {
		return err
	} else if c.IngressProxyProtocol && len(trusted) == 0 {
		return fmt.Errorf("%w: ingress_proxy_protocol: list the load balancers in ingress_trusted_proxies", ErrConfig)
	}
	if a, err := mail.ParseAddress(c.ACMEEmail); c.ACMEEmail != "" && (err != nil || a.Address != c.ACMEEmail) {
		return fmt.Errorf("%w: acme_email: %q is not an e-mail address", ErrConfig, c.ACMEEmail)
	}
	if u, err := url.Parse(c.ACMEDirectory); c.ACMEDirectory != "" && (err != nil || u.Scheme != "https" || u.Host == "") {
		return fmt.Errorf("%w: acme_directory: %q is not an https URL", ErrConfig, c.ACMEDirectory)
	}
	if c.IngressLoginURL != "" && !isHTTPSOrigin(c.IngressLoginURL) {
		return fmt.Errorf("%w: ingress_login_url: %q is not an https URL without a path", ErrConfig, c.IngressLoginURL)
	}
	for name, path := range map[string]string{"ingress_cert_dir": c.IngressCertDir, "acme_ca_file": c.ACMECAFile} {
		if _, err := os.Stat(path); c.IngressNode && path != "" && err != nil {
			return fmt.Errorf("%w: %s: %w", ErrConfig, name, err)
		}
	}
	return nil
}

// isHTTPSOrigin reports whether text is https://HOST, with an optional port and final slash.
func isHTTPSOrigin(text string) bool {
	u, err := url.Parse(text)
	return err == nil && u.Hostname() != "" && strings.TrimSuffix(text, "/") == "https://"+u.Host
}
