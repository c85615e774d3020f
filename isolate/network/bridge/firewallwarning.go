package bridge

import (
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/google/nftables"
	"github.com/google/nftables/expr"
)

// warnOfFirewalls logs, once, the firewall rules of other software that may block container traffic. muster does not
// change them.
func (b *Bridge) warnOfFirewalls() {
	if b.warned {
		return
	}
	b.warned = true
	for _, what := range blockingChains() {
		b.log.Warn("the firewall drops forwarded packets; containers may have no connectivity until it accepts traffic on this bridge",
			"by", what, "bridge", b.cfg.Name)
	}
}

// blockingChains describes the foreign chains that drop forwarded packets by default, either by policy or, as in
// firewalld, by a catch-all rule.
func blockingChains() []string {
	var out []string
	conn := &nftables.Conn{}
	chains, err := conn.ListChains()
	if err != nil {
		return nil
	}
	for _, c := range chains {
		forwards := c.Hooknum != nil && *c.Hooknum == *nftables.ChainHookForward
		family := c.Table.Family == nftables.TableFamilyIPv4 || c.Table.Family == nftables.TableFamilyINet
		if !forwards || !family || strings.HasPrefix(c.Table.Name, prefix) {
			continue
		}
		if c.Policy != nil && *c.Policy == nftables.ChainPolicyDrop {
			out = append(out, fmt.Sprintf("policy of chain %s in nftables table %s", c.Name, c.Table.Name))
		} else if rules, err := conn.GetRules(c.Table, c); err == nil && slices.ContainsFunc(rules, rejectsAll) {
			out = append(out, fmt.Sprintf("last rule of chain %s in nftables table %s", c.Name, c.Table.Name))
		}
	}
	// Querying iptables-legacy would create its tables, so only check whether it has a filter table.
	if names, err := os.ReadFile("/proc/net/ip_tables_names"); err == nil && strings.Contains(string(names), "filter") {
		out = append(out, "possibly iptables-legacy (see iptables-legacy -S FORWARD)")
	}
	return out
}

// rejectsAll reports whether a rule drops or rejects packets unconditionally.
func rejectsAll(r *nftables.Rule) bool {
	for _, e := range r.Exprs {
		switch e := e.(type) {
		case *expr.Counter, *expr.Log:
		case *expr.Reject:
			return true
		case *expr.Verdict:
			return e.Kind == expr.VerdictDrop
		default:
			return false // the rule has a condition
		}
	}
	return false
}
