package firewall

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"os/exec"
	"slices"
	"strings"
)

// readLegacy returns the filter table of legacy iptables, whose rules are not visible through nftables. It is empty if
// the table is not in use.
func readLegacy(ctx context.Context) (string, error) {
	tables, err := os.ReadFile("/proc/net/ip_tables_names")
	if errors.Is(err, fs.ErrNotExist) || err == nil && !slices.Contains(strings.Fields(string(tables)), "filter") {
		return "", nil
	}
	if err != nil {
		return "", err
	}
	saved, err := exec.CommandContext(ctx, string(legacyTool())+"-save", "-t", "filter").Output()
	return string(saved), err
}

func legacyDropsByDefault(saved string, h hook) bool {
	has := func(line string) bool { return strings.Contains(saved, "\n"+line) }
	name := string(h)
	return has(":"+name+" DROP ") || has("-A "+name+" -j DROP") || has("-A "+name+" -j REJECT")
}

func legacyTool() tool {
	if _, err := exec.LookPath(string(iptablesLegacy)); err != nil {
		return iptables // the command's name before iptables 1.8
	}
	return iptablesLegacy
}

// parseLegacy finds the blocking chains in the output of iptables-save.
func parseLegacy(saved string) (blocking []Chain) {
	for _, h := range []hook{input, forward, output} {
		name, reached := string(h), map[string]bool{}
		if legacyDropsByDefault(saved, h) && !hasLegacyException(saved, name, reached) {
			c := Chain{family: legacyFamily, table: "filter", name: name, hook: h}
			blocking = append(blocking, c.withTool(reached))
		}
	}
	return blocking
}

// hasLegacyException is hasException for the output of iptables-save.
func hasLegacyException(saved, chain string, reached map[string]bool) bool {
	for line := range strings.Lines(saved) {
		rule, ok := strings.CutPrefix(line, "-A "+chain+" ")
		if !ok {
			continue
		}
		for words := strings.Fields(rule); len(words) > 1; words = words[1:] {
			switch option, value := words[0], words[1]; {
			case (option == "-i" || option == "-o") && strings.HasPrefix(value, ownPrefix):
				return true
			case (option == "-j" || option == "-g") && !reached[value]:
				if reached[value] = true; hasLegacyException(saved, value, reached) {
					return true
				}
			}
		}
	}
	return false
}
