package bridge

import (
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/google/nftables"
	"github.com/google/nftables/expr"
)

// warn tells once of what of others may keep containers from being reached. It is
// not ours to change.
func (b *Bridge) warn() {
	if b.told {
		return
	}
	b.told = true
	for _, what := range blockers() {
		b.log.Warn("containers may not be reached, nor reach others: forwarded packets are dropped unless this bridge is accepted there",
			"by", what, "bridge", b.cfg.Name)
	}
}

// blockers names the chains of others that drop forwarded packets by default: by their policy, or, as firewalld's,
// by a last rule.
func blockers() []string {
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
		} else if rules, err := conn.GetRules(c.Table, c); err == nil && slices.ContainsFunc(rules, refusesAll) {
			out = append(out, fmt.Sprintf("last rule of chain %s in nftables table %s", c.Name, c.Table.Name))
		}
	}
	// The old iptables cannot be asked without making tables; its having some can be seen.
	if names, err := os.ReadFile("/proc/net/ip_tables_names"); err == nil && strings.Contains(string(names), "filter") {
		out = append(out, "possibly iptables-legacy (see iptables-legacy -S FORWARD)")
	}
	return out
}

// refusesAll tells whether a rule drops or rejects whatever comes to it.
func refusesAll(r *nftables.Rule) bool {
	for _, e := range r.Exprs {
		switch e := e.(type) {
		case *expr.Counter, *expr.Log:
		case *expr.Reject:
			return true
		case *expr.Verdict:
			return e.Kind == expr.VerdictDrop
		default:
			return false // a condition
		}
	}
	return false
}
