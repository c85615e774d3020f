package setting

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/xhit/go-str2duration/v2"
)

// unitSymbols maps the names of the units of time, including those that Mesos uses, to their symbols.
var unitSymbols = map[string]string{
	"ns": "ns", "us": "us", "µs": "us", "μs": "us", "ms": "ms",
	"sec": "s", "secs": "s", "second": "s", "seconds": "s",
	"min": "m", "mins": "m", "minute": "m", "minutes": "m",
	"hr": "h", "hrs": "h", "hour": "h", "hours": "h",
	"day": "d", "days": "d", "week": "w", "weeks": "w",
}

var unitName = regexp.MustCompile(`[\s\pZ]*\pL+[\s\pZ]*`)

// ParseDuration parses values such as 90s, 1h30m, 5mins, "30 secs" or 14d. A number without a unit is ambiguous and is
// rejected, except for 0. So is the unit M, which could mean month.
func ParseDuration(text string) (time.Duration, error) {
	text = strings.TrimSpace(text)
	d, err := str2duration.ParseDuration(unitName.ReplaceAllStringFunc(text, func(name string) string {
		name = strings.TrimSpace(name)
		return cmp.Or(unitSymbols[strings.ToLower(name)], name)
	}))
	switch {
	case err == nil:
		return d, nil
	case text != "" && strings.Trim(text, "0123456789.") == "":
		return 0, fmt.Errorf("a duration needs a unit, such as %ss", text)
	}
	return 0, errors.New("expected a duration, such as 300s, 5m or 14d")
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
