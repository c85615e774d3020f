package firewall

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"

	"github.com/google/nftables"
	"github.com/google/nftables/expr"
)

// ownPrefix is the common prefix of the names of muster's network interfaces and nftables tables.
const ownPrefix = "muster"

// BlockingChains returns the IPv4 input, forward and output chains that drop packets by default. It does not fully
// evaluate their rules. If a chain, or any chain that it jumps to, has a rule for one of muster's interfaces,
// BlockingChains assumes that the operator has made an exception and omits the chain.
func BlockingChains(ctx context.Context) ([]Chain, error) {
	chains, err := blockingNftables()
	if err != nil {
		return nil, fmt.Errorf("read the nftables rules: %w", err)
	}
	saved, err := readLegacy(ctx, false)
	if err != nil {
		err = fmt.Errorf("read the legacy iptables rules: %w", err)
	}
	chains = append(chains, blockingLegacy(saved)...)
	for i, c := range chains {
		if c.hook == forward && c.tool != nft && c.tool != firewalld {
			var bridgesErr error
			chains[i].dockerBridges, bridgesErr = c.findDockerBridges(ctx)
			err = errors.Join(err, bridgesErr)
		}
	}
	return chains, err
}

// findDockerBridges returns patterns for the bridges that Docker has, or would create. After an error, it may omit those
// with unusual names.
func (c Chain) findDockerBridges(ctx context.Context) ([]string, error) {
	var saved savedTable
	table := filterTable{legacy: c.family == legacyFamily}
	hasDocker, err := table.mayNeedChange(dockerUserChain, false)
	if hasDocker {
		saved, err = table.save(ctx)
	}
	interfaces, listErr := net.Interfaces()
	var devices []string
	for _, i := range interfaces {
		devices = append(devices, i.Name)
	}
	isUnsafe := func(name string) bool { return !plainName.MatchString(strings.TrimSuffix(name, "+")) }
	return slices.DeleteFunc(dockerInterfaces(saved, devices), isUnsafe), errors.Join(err, listErr)
}

func dropsByDefault(c *nftables.Chain, rules []*nftables.Rule) bool {
	return c.Policy != nil && *c.Policy == nftables.ChainPolicyDrop || slices.ContainsFunc(rules, dropsEverything)
}

func blockingNftables() (blocking []Chain, err error) {
	conn, err := nftables.New(nftables.AsLasting())
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, conn.CloseLasting()) }()
	chains, err := conn.ListChains()
	if err != nil {
		return nil, err
	}
	families := map[nftables.TableFamily]string{nftables.TableFamilyIPv4: "ip", nftables.TableFamilyINet: "inet"}
	hooks := map[nftables.ChainHook]hook{
		*nftables.ChainHookInput: input, *nftables.ChainHookForward: forward, *nftables.ChainHookOutput: output,
	}
	for _, c := range chains {
		family := families[c.Table.Family]
		if family == "" || c.Hooknum == nil || strings.HasPrefix(c.Table.Name, ownPrefix) || hooks[*c.Hooknum] == "" {
			continue
		}
		rules, err := conn.GetRules(c.Table, c)
		if err != nil {
			return nil, err
		}
		if !dropsByDefault(c, rules) {
			continue
		}
		reached := map[string]bool{}
		exempt, err := hasException(conn, c.Table, rules, reached)
		if err != nil {
			return nil, err
		}
		if !exempt {
			found := Chain{family: family, table: c.Table.Name, name: c.Name, hook: hooks[*c.Hooknum]}
			found = found.withTool(reached)
			found.docker = found.tool == iptables && isDockerPolicy(reached) && !slices.ContainsFunc(rules, dropsEverything)
			blocking = append(blocking, found)
		}
	}
	return blocking, nil
}

// dropsEverything reports whether a rule drops or rejects without a condition, as firewalld's last rule does.
func dropsEverything(r *nftables.Rule) (drops bool) {
	for _, e := range r.Exprs {
		switch e := e.(type) {
		case *expr.Counter, *expr.Log:
		case *expr.Reject:
			drops = true
		case *expr.Verdict:
			drops = e.Kind == expr.VerdictDrop
		case *expr.Target: // from iptables-nft
			drops = e.Name == "REJECT"
		default:
			return false
		}
	}
	return drops
}

// hasException reports whether any of the rules mentions one of muster's interfaces. It also searches the chains that
// the rules jump to, and adds them to seen.
func hasException(conn *nftables.Conn, t *nftables.Table, rules []*nftables.Rule, seen map[string]bool) (bool, error) {
	var next []string
	for _, r := range rules {
		for _, e := range r.Exprs {
			switch e := e.(type) {
			case *expr.Cmp:
				if bytes.HasPrefix(e.Data, []byte(ownPrefix)) {
					return true, nil
				}
			case *expr.Verdict:
				if e.Chain != "" && !seen[e.Chain] {
					seen[e.Chain], next = true, append(next, e.Chain)
				}
			}
		}
	}
	for _, name := range next {
		rules, err := conn.GetRules(t, &nftables.Chain{Name: name})
		if err != nil {
			return false, err
		}
		if found, err := hasException(conn, t, rules, seen); found || err != nil {
			return found, err
		}
	}
	return false, nil
}
