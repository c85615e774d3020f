package firewall

import (
	"slices"
	"strings"
)

// savedTable is a filter table as iptables-save prints it.
type savedTable struct {
	policies map[string]string   // by chain; "-" for a user-defined chain
	rules    map[string][]string // by chain, without the leading "-A CHAIN"
}

func parseSaved(text string) savedTable {
	t := savedTable{policies: map[string]string{}, rules: map[string][]string{}}
	for line := range strings.Lines(text) {
		first, rest, _ := strings.Cut(strings.TrimSpace(line), " ")
		second, rest, _ := strings.Cut(rest, " ")
		if chain, ok := strings.CutPrefix(first, ":"); ok {
			t.policies[chain] = second
		} else if first == "-A" {
			t.rules[second] = append(t.rules[second], rest)
		}
	}
	return t
}

// optionValues returns the values that a rule has for any of the options.
func optionValues(rule string, options ...string) (values []string) {
	for words := strings.Fields(rule); len(words) > 1; words = words[1:] {
		if slices.Contains(options, words[0]) {
			values = append(values, words[1])
		}
	}
	return values
}

// reachedFrom returns the chain, and the targets and chains that it jumps to, directly or indirectly.
func (t savedTable) reachedFrom(chain string) map[string]bool {
	reached := map[string]bool{chain: true}
	for queue := []string{chain}; len(queue) > 0; queue = queue[1:] {
		for _, rule := range t.rules[queue[0]] {
			for _, target := range optionValues(rule, "-j", "-g") {
				if !reached[target] {
					reached[target] = true
					queue = append(queue, target)
				}
			}
		}
	}
	return reached
}

// hasDropAllRule reports whether a chain has a rule that drops or rejects without a condition.
func (t savedTable) hasDropAllRule(h hook) bool {
	return slices.ContainsFunc(t.rules[string(h)], func(rule string) bool {
		return strings.HasPrefix(rule, "-j DROP") || strings.HasPrefix(rule, "-j REJECT")
	})
}

func (t savedTable) dropsByDefault(h hook) bool {
	return t.policies[string(h)] == "DROP" || t.hasDropAllRule(h)
}

// canDrop reports whether a hook's chain, or any chain that it jumps to, can drop or reject a packet.
func (t savedTable) canDrop(h hook) bool {
	for name := range t.reachedFrom(string(h)) {
		isChain := name == string(h) || t.policies[name] != ""
		if !isChain && !slices.Contains(harmlessTargets, name) {
			return true
		}
	}
	return t.policies[string(h)] == "DROP"
}

// hasException reports whether a hook's chain, or any chain that it jumps to, mentions one of muster's interfaces.
func (t savedTable) hasException(h hook) bool {
	isOwn := func(device string) bool { return strings.HasPrefix(device, ownPrefix) }
	for chain := range t.reachedFrom(string(h)) {
		for _, rule := range t.rules[chain] {
			if slices.ContainsFunc(optionValues(rule, "-i", "-o"), isOwn) {
				return true
			}
		}
	}
	return false
}
