package firewall

import "strings"

// Chain is another program's chain that drops packets by default.
type Chain struct {
	family, table, name string
	hook                hook
	tool                tool
	docker              bool
	dockerBridges       []string // of a forward chain; see dockerInterfaces
}

// hook is the point at which a chain sees packets, by its name in iptables.
type hook string

const (
	input   hook = "INPUT"
	forward hook = "FORWARD"
	output  hook = "OUTPUT"
)

// tool is the command with which the operator changes a chain.
type tool string

const (
	ufw            tool = "ufw"
	firewalld      tool = "firewall-cmd"
	iptables       tool = "iptables"
	iptablesLegacy tool = "iptables-legacy"
	nft            tool = "nft"
)

// legacyFamily stands for legacy iptables where a chain's nftables family would be.
const legacyFamily = "iptables"

// String returns the chain's family, table and name.
func (c Chain) String() string { return c.family + " " + c.table + " " + c.name }

// HasDockerPolicy reports whether the chain drops packets only by Docker's policy, which DockerRules lets them pass.
func (c Chain) HasDockerPolicy() bool { return c.docker }

func hasFirewalld(chain string, reached map[string]bool) bool { return reached[chain+"_ZONES"] }

// hasUfw reports whether ufw is enabled. A disabled ufw leaves only its other chains behind.
func hasUfw(chain string, reached map[string]bool) bool {
	return reached["ufw-user-"+strings.ToLower(chain)]
}

// withTool identifies the chain's tool from its name and the chains that it jumps to.
func (c Chain) withTool(reached map[string]bool) Chain {
	switch {
	case c.table == "firewalld" || hasFirewalld(c.name, reached):
		c.tool = firewalld
	case hasUfw(c.name, reached):
		c.tool = ufw
	case c.family == legacyFamily:
		c.tool = legacyTool()
	case c.family == "ip" && c.table == "filter" && c.name == string(c.hook):
		c.tool = iptables
	default:
		c.tool = nft
	}
	return c
}
