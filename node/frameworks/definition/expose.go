package definition

import (
	"cmp"
	"encoding/json"
	"math"
	"net/netip"
	"slices"
	"strconv"
	"strings"
)

// Expose publishes a port of a service on the ingress nodes, either for an HTTP host or on a TCP port.
type Expose struct {
	Host         string  `json:"host,omitempty"`
	Path         string  `json:"path,omitempty"`
	Listen       int     `json:"listen,omitempty"` // TCP port on the ingress nodes; cannot be combined with Host
	Port         PortRef `json:"port,omitempty"`   // empty for the service's first TCP port
	Protocol     string  `json:"protocol,omitempty" enum:"http h2c"`
	Certificate  string  `json:"certificate,omitempty" enum:"auto file acme cluster none"`
	RedirectHTTP bool    `json:"redirectHttp,omitempty"`

	CertificateSecret string `json:"certificateSecret,omitempty" since:"8"` // holds a PEM chain and its key

	AllowAddresses []string   `json:"allowAddresses,omitempty" since:"8" protects:"true"` // IP addresses and networks
	RateLimit      *RateLimit `json:"rateLimit,omitempty" since:"8"`
	PasswordSecret string     `json:"passwordSecret,omitempty" since:"8" protects:"true"` // holds an htpasswd file
	Login          string     `json:"login,omitempty" since:"8" protects:"true"`          // the group whose users may sign in

	RedirectTo    string `json:"redirectTo,omitempty" since:"8"`
	StripPath     bool   `json:"stripPath,omitempty" since:"8"`
	Sticky        bool   `json:"sticky,omitempty" since:"8"`
	CanaryPercent *int   `json:"canaryPercent,omitempty" since:"8"` // nil gives each instance the same share

	IgnoreErrors bool  `json:"ignoreErrors,omitempty" since:"8"` // responses with 5xx do not fail a deployment
	AccessLog    *bool `json:"accessLog,omitempty" since:"8"`    // nil means true
}

// RateLimit limits the requests that each client may send to a route.
type RateLimit struct {
	PerSecond float64 `json:"perSecond" since:"8"`
	Burst     int     `json:"burst,omitempty" since:"8"` // 0 for the default; see EffectiveBurst
}

// EffectiveBurst returns how many requests a client may send without a pause.
func (l RateLimit) EffectiveBurst() int { return cmp.Or(l.Burst, int(math.Ceil(l.PerSecond))) }

// CertificateSource returns where the certificate of the route's host comes from, as a route.CertificateSource.
func (e Expose) CertificateSource() string {
	if e.CertificateSecret != "" {
		return "secret"
	}
	return cmp.Or(e.Certificate, "auto")
}

// RequiresHTTPS reports whether plain HTTP is redirected. Passwords and sessions must not travel unencrypted, unless the
// route has no certificate because a load balancer terminates TLS.
func (e Expose) RequiresHTTPS() bool {
	authenticates := e.PasswordSecret != "" || e.Login != ""
	return e.RedirectHTTP || (authenticates && e.Certificate != "none")
}

// AllowedNetworks returns AllowAddresses of a valid route as networks.
func (e Expose) AllowedNetworks() (networks []netip.Prefix) {
	for _, text := range e.AllowAddresses {
		networks = append(networks, parseNetwork(text))
	}
	return networks
}

// parseNetwork parses a network or a single IP address. For other text it returns the zero value, which contains no
// address.
func parseNetwork(text string) netip.Prefix {
	if ip, err := netip.ParseAddr(text); err == nil {
		return netip.PrefixFrom(ip, ip.BitLen())
	}
	network, _ := netip.ParsePrefix(text)
	return network
}

// Address returns the address that clients connect to: either a host and path, or a TCP port. No two services in the
// cluster have the same address.
func (e Expose) Address() string {
	if e.Listen != 0 {
		return "TCP port " + strconv.Itoa(e.Listen)
	}
	return e.Host + e.Path
}

// PortRef is the name or the number of one of a service's ports.
type PortRef string

func (p PortRef) number() (int, bool) {
	n, err := strconv.Atoi(string(p))
	return n, err == nil && strconv.Itoa(n) == string(p)
}

// MarshalJSON writes a number or a string.
func (p PortRef) MarshalJSON() ([]byte, error) {
	if n, ok := p.number(); ok {
		return json.Marshal(n)
	}
	return json.Marshal(string(p))
}

// UnmarshalJSON reads a number or a string.
func (p *PortRef) UnmarshalJSON(b []byte) error { return scalarText(b, (*string)(p)) }

// TCPPort is a TCP port that a service declares.
type TCPPort struct {
	Name   string
	Number int // the port that every instance listens on; 0 if it differs between instances
	Index  int // index of this port among the service's TCP ports

	declared int // port number as written in the definition; may be a service port
}

// tcpPorts returns the service's TCP ports in the order of the definition.
func (a *App) tcpPorts() (out []TCPPort) {
	add := func(name string, protocols []string, declared int, fixed bool) {
		if !slices.ContainsFunc(protocols, func(p string) bool { return p != "udp" }) {
			return
		}
		p := TCPPort{Name: name, Index: len(out), declared: declared}
		if fixed {
			p.Number = declared
		}
		out = append(out, p)
	}
	switch host := a.NetworkMode() == HostNetwork; {
	case a.Pod != nil:
		for _, e := range a.Pod.Endpoints() {
			number := e.ContainerPort
			if host && e.HostPort != nil {
				number = *e.HostPort
			}
			add(e.Name, e.Protocol, number, true)
		}
	case host || a.Container == nil:
		for _, p := range a.PortDefinitions {
			add(p.Name, strings.Split(p.Protocol, ","), p.Port, a.RequirePorts)
		}
	default:
		for _, m := range a.Container.PortMappings {
			add(m.Name, strings.Split(m.Protocol, ","), m.ContainerPort, true)
		}
	}
	return out
}

// TCPPort returns the port that ref refers to. It matches ref against the port names first and then against the port
// numbers. An empty ref selects the first port.
func (a *App) TCPPort(ref PortRef) (TCPPort, bool) {
	ports := a.tcpPorts()
	at := slices.IndexFunc(ports, func(p TCPPort) bool { return ref == "" || p.Name == string(ref) })
	if n, ok := ref.number(); at < 0 && ok && n > 0 {
		at = slices.IndexFunc(ports, func(p TCPPort) bool { return p.declared == n })
	}
	if at < 0 {
		return TCPPort{}, false
	}
	return ports[at], true
}

// completeExpose converts hosts and paths to their canonical form, so that addresses can be compared as strings.
func (a *App) completeExpose() {
	for i := range a.Expose {
		e := &a.Expose[i]
		e.Host, e.Path = strings.TrimRight(strings.ToLower(e.Host), "."), strings.TrimRight(e.Path, "/")
	}
}

// DefaultShutdownDelay is the default shutdown delay, in seconds, of services that are behind the ingress or have a
// virtual IP label. The nodes stop sending new requests to a stopping instance within one second. The remaining time
// lets requests in progress complete.
const DefaultShutdownDelay = 5

// EffectiveShutdownDelay returns the seconds between the decision to stop an instance and SIGTERM.
func (a *App) EffectiveShutdownDelay() float64 {
	// If an instance is stopped before its replacement starts, a delay would only prolong the outage.
	published := len(a.Publish) > 0 && (a.UpgradeStrategy.MaximumOverCapacity > 0 || a.Instances > 1)
	if a.ShutdownDelay <= 0 && !a.HasCustomExecutor() && (len(a.Expose) > 0 || published || len(a.VIPLabels()) > 0) {
		return DefaultShutdownDelay
	}
	return a.ShutdownDelay
}

// VIPLabels returns the values of the port labels that request a virtual IP, sorted.
func (a *App) VIPLabels() (values []string) {
	add := func(labels map[string]string) {
		for key, value := range labels {
			if strings.HasPrefix(key, "VIP") || strings.HasPrefix(key, "vip") {
				values = append(values, value)
			}
		}
	}
	for _, p := range a.PortDefinitions {
		add(p.Labels)
	}
	if a.Container != nil {
		for _, m := range a.Container.PortMappings {
			add(m.Labels)
		}
	}
	if a.Pod != nil {
		for _, e := range a.Pod.Endpoints() {
			add(e.Labels)
		}
	}
	slices.Sort(values)
	return values
}
