package p2p

import (
	"log/slog"
	"net/netip"
	"time"

	"muster/p2p/host"
	"muster/p2p/identity"
)

// Config configures a Mesh. Defaults are shown in brackets. Dir must contain an identity, as created by identity.Init
// or join.Join.
type Config struct {
	Dir          string       // directory that contains the node's identity
	Listen       []string     // ip:port addresses to listen on, for both TCP and UDP [0.0.0.0:5055]
	Advertise    []string     // ip:port addresses to announce in addition to the listen addresses
	DNSNames     []string     // name:port addresses to announce in addition, which outlast a change of address
	NamePort     int          // port that reaches this node at the cluster's DNS names [the names are not announced]
	Bootstrap    []string     // host:port addresses of members to dial in addition to the saved peers
	Name         string       // this node's name [the name in its certificate]
	NoMDNS       bool         // disables advertising and discovery by multicast DNS
	NoQUIC       bool         // TCP only
	NoTCP        bool         // QUIC only
	Reachability string       // whether others can dial this node: public, private, or auto to detect it [auto]
	Log          *slog.Logger // destination of log messages [discard]

	AliveTimeout       time.Duration // approximate time after which an unresponsive peer counts as dead [2s]
	NegotiationTimeout time.Duration // time that a connected peer has to respond to a Dial [2s]

	ListenUDP   host.ListenUDP        // opens the sockets for QUIC [net.ListenUDP]
	SkipAddress func(netip.Addr) bool // reports whether an address must not be dialed [none]

	Releases host.ReleaseRule // which releases may connect [all]

	MayLead func(role string) bool // reports whether a member with this node role may be the leader [any role]
	// OnAgentAlive is called in a new goroutine when a member reports, through Mesh.ReportAgentAlive, that its agent is
	// alive. It may be nil.
	OnAgentAlive func(identity.PeerID)

	Allow       func(identity.PeerID) bool // for tests: filters every connection [allow all]
	AllowDirect func(identity.PeerID) bool // for NAT tests: filters dials that bypass relays [allow all]
	Clock       func() time.Time           // for clock skew tests: time source of announcements [time.Now]
	Transport   host.Transport             // for simulations: replaces TCP
	Verify      identity.Verify            // for simulations: replaces the signature check [ed25519.Verify]

	// Confines reports whether members with a node role are confined at present. It may be nil, and must not block.
	Confines func(role string) bool
}

const (
	defaultListen     = "0.0.0.0:5055"
	defaultAlive      = 2 * time.Second
	defaultNegotiated = 2 * time.Second
)

func (c *Config) defaults() {
	if len(c.Listen) == 0 {
		c.Listen = []string{defaultListen}
	}
	if c.AliveTimeout == 0 {
		c.AliveTimeout = defaultAlive
	}
	if c.NegotiationTimeout == 0 {
		c.NegotiationTimeout = defaultNegotiated
	}
	if c.Clock == nil {
		c.Clock = time.Now
	}
	if c.Log == nil {
		c.Log = slog.New(slog.DiscardHandler)
	}
}

func (c *Config) transports() host.Transports { return host.Transports{TCP: !c.NoTCP, QUIC: !c.NoQUIC} }
