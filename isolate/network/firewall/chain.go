package firewall

import "strings"

// Chain is another program's chain that drops packets by default.
type Chain struct {
	family, table, name string
	hook                hook
	tool                tool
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

// withTool identifies the chain's tool from its name and the chains that it jumps to.
func (c Chain) withTool(reached map[string]bool) Chain {
	switch {
	case c.table == "firewalld" || reached[c.name+"_ZONES"]:
		c.tool = firewalld
	case reached["ufw-user-"+strings.ToLower(c.name)]: // a disabled ufw leaves only its other chains behind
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
