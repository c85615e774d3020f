package translate

import (
	"fmt"
	"slices"
	"strings"
)

// maxRepeats is the number of services for which the same message is printed separately.
const maxRepeats = 4

// foldRepeats replaces a message that many services have, usually from one anchor, with a single line.
func (t *translator) foldRepeats(messages []string) []string {
	users, rests := map[string][]string{}, make([]string, len(messages))
	for i, text := range messages {
		for _, s := range t.services {
			if rest, ok := strings.CutPrefix(text, s.key+"."); ok && rests[i] == "" {
				rests[i], users[rest] = rest, append(users[rest], s.Name)
			}
		}
	}
	var folded []string
	for i, text := range messages {
		switch names := users[rests[i]]; {
		case len(names) <= maxRepeats:
			folded = append(folded, text)
		case slices.Index(rests, rests[i]) == i:
			folded = append(folded, fmt.Sprintf("%s (also for %s)", text, strings.Join(names[1:], ", ")))
		}
	}
	return folded
}
