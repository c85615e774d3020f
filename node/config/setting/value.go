package setting

import (
	"errors"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode"
)

// spans lists the units of time and their names, including those that Mesos uses.
var spans = []span{
	{[]string{"ns"}, time.Nanosecond}, {[]string{"us", "µs", "μs"}, time.Microsecond}, {[]string{"ms"}, time.Millisecond},
	{[]string{"s", "sec", "secs", "second", "seconds"}, time.Second},
	{[]string{"m", "min", "mins", "minute", "minutes"}, time.Minute},
	{[]string{"h", "hr", "hrs", "hour", "hours"}, time.Hour},
	{[]string{"d", "day", "days"}, 24 * time.Hour},
	{[]string{"w", "week", "weeks"}, 7 * 24 * time.Hour},
}

type span struct {
	names []string
	unit  time.Duration
}

func (s span) called(word string) bool {
	return slices.Contains(s.names, word) || len(word) > 1 && slices.Contains(s.names, strings.ToLower(word)) // "M" is rejected because it could mean month
}

// ParseDuration parses values such as 90s, 1h30m, 5mins, "30 secs" or 14d. A number without a unit is ambiguous and is
// rejected, except for 0.
func ParseDuration(text string) (time.Duration, error) {
	text = strings.TrimSpace(text)
	if d, err := time.ParseDuration(text); err == nil {
		return d, nil
	}
	if _, err := strconv.ParseFloat(text, 64); err == nil {
		return 0, fmt.Errorf("a duration needs a unit, such as %ss", text)
	}
	sum, rest := 0., strings.TrimPrefix(text, "-")
	for rest != "" {
		number, word, after := amount(rest)
		x, err := strconv.ParseFloat(number, 64)
		at := slices.IndexFunc(spans, func(s span) bool { return s.called(word) })
		if err != nil || at < 0 {
			return 0, errors.New("expected a duration, such as 300s, 5m or 14d")
		}
		sum, rest = sum+x*float64(spans[at].unit), after
	}
	if text == "" || text == "-" || sum >= math.MaxInt64 {
		return 0, errors.New("expected a duration, such as 300s, 5m or 14d")
	}
	if strings.HasPrefix(text, "-") {
		sum = -sum
	}
	return time.Duration(math.Round(sum)), nil
}

// DurationFlag is a flag value that parses durations with ParseDuration.
type DurationFlag time.Duration

func (s *DurationFlag) Set(text string) error {
	d, err := ParseDuration(text)
	*s = DurationFlag(d)
	return err
}

func (s *DurationFlag) String() string {
	if *s == 0 {
		return "0" // the flag package omits a default of "0" from the help
	}
	return time.Duration(*s).String()
}

func (*DurationFlag) Type() string { return "duration" }

// amount splits off the first number and unit of a text. For "5 mins 3s" it returns 5, "mins" and the remainder "3s".
func amount(text string) (number, unit, rest string) {
	digits := func(r rune) bool { return unicode.IsDigit(r) || r == '.' }
	end := func(s string, in func(rune) bool) int {
		if i := strings.IndexFunc(s, func(r rune) bool { return !in(r) }); i >= 0 {
			return i
		}
		return len(s)
	}
	i := end(text, digits)
	number, rest = text[:i], strings.TrimSpace(text[i:])
	i = end(rest, unicode.IsLetter)
	return number, rest[:i], strings.TrimSpace(rest[i:])
}

// normalizeList rewrites a list with sep as its separator. Users often confuse "," and ";", so both are accepted:
// rack:a,zone:west is two attributes. Spaces around separators are removed.
func normalizeList(text, sep string) string {
	if strings.HasPrefix(text, "{") || strings.HasPrefix(text, "[") { // JSON
		return text
	}
	parts := split(text, sep)
	pairs := sep == ";" // name:value pairs, whose values may contain commas
	if other := map[string]string{",": ";", ";": ","}[sep]; len(parts) == 1 && other != "" {
		if found := split(text, other); !pairs || !slices.ContainsFunc(found, func(p string) bool { return !strings.Contains(p, ":") }) {
			parts = found
		}
	}
	for i, part := range parts {
		if name, value, found := strings.Cut(part, ":"); pairs && found {
			parts[i] = strings.TrimSpace(name) + ":" + strings.TrimSpace(value)
		}
	}
	return strings.Join(parts, sep)
}

// split splits text at each sep that is not inside brackets.
func split(text, sep string) (parts []string) {
	depth, from := 0, 0
	for i, r := range text {
		switch {
		case strings.ContainsRune("[{(", r):
			depth++
		case strings.ContainsRune("]})", r):
			depth--
		case depth == 0 && string(r) == sep:
			parts, from = append(parts, strings.TrimSpace(text[from:i])), i+1
		}
	}
	return append(parts, strings.TrimSpace(text[from:]))
}

// ParseBool parses the common spellings of true and false.
func ParseBool(text string) (bool, error) {
	switch strings.ToLower(strings.TrimSpace(text)) {
	case "yes", "y", "true", "t", "on", "1":
		return true, nil
	case "no", "n", "false", "f", "off", "0":
		return false, nil
	}
	return false, errors.New("expected yes or no")
}

// ExpandHome expands a leading ~ in path to the home directory.
func ExpandHome(path string) (string, error) {
	rest, found := strings.CutPrefix(path, "~")
	if !found {
		return path, nil
	}
	if rest != "" && rest[0] != '/' {
		return "", errors.New("paths that start with ~user are not supported: use an absolute path or ~/")
	}
	home, err := os.UserHomeDir()
	return filepath.Join(home, rest), err
}
