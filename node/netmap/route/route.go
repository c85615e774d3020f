package route

import (
	"cmp"
	"encoding/json"
	"iter"
	"net/netip"
	"slices"
)

// Route publishes a port of a service on the ingress nodes.
type Route struct {
	Host   string `json:"host,omitempty"`   // a lower-case DNS name, whose first label may be "*"
	Path   string `json:"path,omitempty"`   // a path prefix without a final slash; empty matches every path
	Listen uint16 `json:"listen,omitempty"` // a port of the ingress nodes for plain TCP; set if Host is empty

	PortName  string `json:"port_name,omitempty"`  // selects the backend's Port by its name
	Port      uint16 `json:"port,omitempty"`       // selects the backend's port by number, if no name matches
	PortIndex int    `json:"port_index,omitempty"` // selects a TCP port by position, if it has no name or number

	H2C          bool              `json:"h2c,omitempty"`           // the backends speak HTTP/2 without TLS
	RedirectHTTP bool              `json:"redirect_http,omitempty"` // redirect plain HTTP requests to HTTPS
	Certificate  CertificateSource `json:"certificate,omitempty"`

	Options
}

// Options are the fields of a Route that only services can set. The IDs of secrets and groups are absolute.
type Options struct {
	CertificateSecret string `json:"certificate_secret,omitempty" since:"8"` // set with SecretCertificate

	AllowAddresses []netip.Prefix `json:"allow_addresses,omitempty" since:"8"` // empty admits all clients
	RateLimit      RateLimit      `json:"rate_limit,omitzero" since:"8"`
	PasswordSecret string         `json:"password_secret,omitempty" since:"8"`
	Login          string         `json:"login,omitempty" since:"8"` // the group whose users may sign in

	RedirectTo    string `json:"redirect_to,omitempty" since:"8"` // a URL without a query
	StripPath     bool   `json:"strip_path,omitempty" since:"8"`
	Sticky        bool   `json:"sticky,omitempty" since:"8"`
	CanaryPercent *int   `json:"canary_percent,omitempty" since:"8"` // nil gives each backend the same share

	NoAccessLog bool `json:"no_access_log,omitempty" since:"8"`
}

// RateLimit limits the requests of each client. The zero value is no limit.
type RateLimit struct {
	PerSecond float64 `json:"per_second" since:"8"`
	Burst     int     `json:"burst" since:"8"`
}

// IsProtected reports whether the route admits only some clients.
func (o Options) IsProtected() bool {
	return len(o.AllowAddresses) > 0 || o.PasswordSecret != "" || o.Login != ""
}

// AdmitsAddress reports whether AllowAddresses lets a client use the route.
func (o Options) AdmitsAddress(client netip.Addr) bool {
	contains := func(network netip.Prefix) bool { return network.Contains(client) }
	return len(o.AllowAddresses) == 0 || slices.ContainsFunc(o.AllowAddresses, contains)
}

// IsMail reports whether the route forwards TCP connections to a mail server. See IsMailPort.
func (r Route) IsMail() bool {
	return r.Listen != 0 && (IsMailPort(int(r.Listen)) || IsMailPort(int(r.Port)))
}

// Only Kubernetes Ingresses have these routes.
const (
	AnyHost   = "*" // as Route.Host, matches the hosts that have no other route
	ExactPath = "=" // at the start of Route.Path, matches only the path that follows
)

// CertificateSource selects where the TLS certificate of a route's host comes from.
type CertificateSource string

// The sources of certificates.
const (
	AutoCertificate    CertificateSource = "auto"    // use the first available of file, ACME and cluster certificates
	FileCertificate    CertificateSource = "file"    // the operator's files
	ACMECertificate    CertificateSource = "acme"    // the ACME CA that the operator has configured
	ClusterCertificate CertificateSource = "cluster" // the cluster's CA
	SecretCertificate  CertificateSource = "secret"  // a secret or a Kubernetes Secret, or else the cluster's CA
	NoCertificate      CertificateSource = "none"    // the host is not served over HTTPS
)

// AllowsACME reports whether a host with this source may use a certificate from an ACME CA.
func (s CertificateSource) AllowsACME() bool {
	return s == ACMECertificate || s == AutoCertificate || s == ""
}

// Published is a port on which the nodes accept connections for a service.
type Published struct {
	Address netip.Addr `json:"address,omitzero"` // invalid for all addresses
	Port    uint16     `json:"port"`
	Target  uint16     `json:"target"` // port of the service
	UDP     bool       `json:"udp,omitempty"`
	Local   bool       `json:"local,omitempty"` // a node forwards only to its own instances

	// Selector limits the port to the nodes that list it in netmap.Node.Selectors, and those with an instance. If it is
	// empty, Local decides. A node of 0.7.0 ignores it.
	Selector string `json:"selector,omitempty" since:"8,optional"`
	// End is the last port of a range that starts at Port, or 0. A range is Local, and its targets are the same ports.
	End uint16 `json:"end,omitempty"`

	PreserveClient bool `json:"preserve_client,omitempty"` // prefer local instances, which see the client's address
	ProxyProtocol  byte `json:"proxy_protocol,omitempty"`  // version of the header for the service; 0 for none
}

// Last returns the last port of a range, or else the only port.
func (p Published) Last() uint16 { return max(p.Port, p.End) }

// Singles iterates over the ports of a range as separate entries. For any other entry, it yields only p.
func (p Published) Singles() iter.Seq[Published] {
	return func(yield func(Published) bool) {
		single := p
		for single.End = 0; yield(single) && single.Port < p.End; {
			single.Port, single.Target = single.Port+1, single.Target+1
		}
	}
}

// IsMailPort reports whether a TCP port belongs to SMTP. A mail server usually relays for private addresses, so no
// outside client may appear to it with the address of a node.
func IsMailPort(port int) bool { return port == 25 || port == 465 || port == 587 }

// IsMail reports whether the port leads to a mail server.
func (p Published) IsMail() bool {
	return !p.UDP && (IsMailPort(int(p.Port)) || IsMailPort(int(p.Target)))
}

// UnmarshalJSON also reads the form of a leader of 0.7.0, in which a port with the PROXY protocol has no Target.
func (p *Published) UnmarshalJSON(data []byte) error {
	type fields Published // without the methods
	var e struct {
		fields
		ProxyTarget uint16 `json:"proxy_target"`
	}
	err := json.Unmarshal(data, &e)
	*p = Published(e.fields)
	p.Target = cmp.Or(e.ProxyTarget, e.Target)
	return err
}
