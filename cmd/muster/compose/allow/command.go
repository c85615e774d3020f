package allow

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"al.essio.dev/pkg/shellescape"

	"muster/node/fleet/profile"
)

// Instructions returns the command line that makes the planned changes, followed by one line for each change that
// a profile cannot make. Nodes with different values get different profiles, so that none gains another's permissions.
//
// The values include the current ones, so a command would revoke the permissions that were added after it was printed.
// The command that added them has used the same profile name, and --create-only therefore rejects the outdated one.
func Instructions(nodes []*Node, existing []profile.Profile) (lines []string) {
	selectors := map[string]string{} // by arguments
	name := "compose"
	for _, p := range existing {
		name = max(name, p.Name)
	}
	for _, n := range nodes {
		var arguments string
		for _, key := range slices.Sorted(maps.Keys(n.changes)) {
			if n.isLocal(key) {
				lines = append(lines, fmt.Sprintf("# on %q, set %s in the daemon's own configuration, and restart it",
					n.Node, quote(key+"="+n.changes[key])))
			} else {
				arguments += " " + quote(key+"="+n.changes[key])
			}
		}
		if arguments != "" {
			selectors[arguments] += " --node " + quote(n.Node)
		}
	}
	var commands []string
	for _, arguments := range slices.Sorted(maps.Keys(selectors)) {
		name = nextName(name)
		commands = append(commands, "muster node settings set "+name+" --create-only"+selectors[arguments]+arguments)
	}
	if commands != nil {
		lines = slices.Insert(lines, 0, strings.Join(commands, " && "))
	}
	return lines
}

// isLocal reports whether the node would ignore a profile's value.
func (n *Node) isLocal(key string) bool {
	locked := strings.Fields(strings.ReplaceAll(n.value("locked_settings"), ",", " "))
	return slices.Contains([]string{"file", "environment", "flag"}, n.setting(key).Source) ||
		n.value("no_upgrades") == "true" || n.value("release_keys") != "" ||
		slices.Contains(locked, key) || slices.Contains(locked, "all")
}

// nextName returns a profile name that sorts later, and therefore takes precedence.
func nextName(name string) string {
	base, digits, _ := strings.Cut(name, "compose-")
	if n, err := strconv.Atoi(digits); err == nil && len(digits) == 3 && n < 999 {
		return fmt.Sprintf("%scompose-%03d", base, n+1)
	}
	return strings.TrimPrefix(name+".compose-001", "compose.")
}

var suggestedName = regexp.MustCompile(`compose-[0-9]{3}$`)

// IsSuggestedProfile reports whether a profile has a name that the printed commands use.
func IsSuggestedProfile(name string) bool { return suggestedName.MatchString(name) }

// quote returns one word of a shell command, on one line. Nodes and Compose files choose the text.
func quote(word string) string {
	return shellescape.Quote(strings.NewReplacer("\n", " ", "\r", " ").Replace(word))
}
