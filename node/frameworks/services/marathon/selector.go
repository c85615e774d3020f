package marathon

import (
	"errors"
	"regexp"
	"slices"
	"strings"
)

var (
	oneOf   = regexp.MustCompile(`^(\S+)\s+(in|notin)\s*\((.*)\)$`)
	compare = regexp.MustCompile(`^(.+?)\s*(==|!=)\s*(.*)$`)
)

// parseSelector parses a label selector, which is a comma-separated list of terms that must all match. Every term
// requires its label to exist.
func parseSelector(text string) (func(map[string]string) bool, error) {
	var terms []func(map[string]string) bool
	for _, term := range splitTerms(text) {
		name, values, not := term, []string(nil), false
		if m := oneOf.FindStringSubmatch(term); m != nil {
			name, not = m[1], m[2] == "notin"
			for v := range strings.SplitSeq(m[3], ",") {
				values = append(values, unescape(strings.TrimSpace(v)))
			}
		} else if m := compare.FindStringSubmatch(term); m != nil {
			name, not, values = m[1], m[2] == "!=", []string{unescape(m[3])}
		}
		if name = unescape(strings.TrimSpace(name)); name == "" || strings.ContainsAny(name, " ()=") {
			return nil, errSelector
		}
		terms = append(terms, func(labels map[string]string) bool {
			v, has := labels[name]
			return has && (values == nil || slices.Contains(values, v) != not)
		})
	}
	return func(labels map[string]string) bool {
		return !slices.ContainsFunc(terms, func(term func(map[string]string) bool) bool { return !term(labels) })
	}, nil
}

// splitTerms splits at commas outside of parentheses.
func splitTerms(text string) (out []string) {
	depth, from := 0, 0
	for i := 0; i < len(text); i++ {
		switch text[i] {
		case '\\':
			i++
		case '(':
			depth++
		case ')':
			depth--
		case ',':
			if depth == 0 {
				out, from = append(out, strings.TrimSpace(text[from:i])), i+1
			}
		}
	}
	if last := strings.TrimSpace(text[from:]); last != "" || from > 0 {
		out = append(out, last)
	}
	return out
}

func unescape(s string) string {
	var b strings.Builder
	for i := 0; i < len(s); i++ {
		if s[i] == '\\' && i+1 < len(s) {
			i++
		}
		b.WriteByte(s[i])
	}
	return b.String()
}

var errSelector = errors.New("expecting a, a==b, a!=b, a in (x,y) or a notin (x,y), separated by commas")
