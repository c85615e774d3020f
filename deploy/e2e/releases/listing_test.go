package releases

import (
	"bytes"
	"encoding/json"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"muster/deploy/e2e"
)

const (
	listingHeader = "# The content of this fixture under the current release, without empty and zero values.\n" +
		"# To rewrite it: go test ./deploy/e2e/releases -run FixtureOpens -update\n"
	listingWidth = 120
)

// parseListing returns the text of each section, by name.
func parseListing(text string) map[string]string {
	sections := map[string]string{}
	for section := range strings.SplitSeq(strings.TrimPrefix(text, listingHeader+"\n"), "\n\n") {
		name, _, _ := strings.Cut(section, ":")
		sections[name] = strings.TrimSuffix(section, "\n") + "\n"
	}
	return sections
}

// formatSection returns decoded JSON as YAML, or "" if it has only empty values.
func formatSection(name string, content any) string {
	if content = withoutZeros(content); content == nil {
		return ""
	}
	return formatEntry("", name+":", content)
}

// formatEntry puts a value on the line of its label if it fits.
func formatEntry(indent, label string, value any) string {
	text := indent + label + " " + formatInline(value) + "\n"
	if len(text) <= listingWidth+1 && indent != "" {
		return text
	}
	switch value := value.(type) {
	case e2e.Object:
		text = indent + label + "\n"
		for _, key := range slices.Sorted(maps.Keys(value)) {
			text += formatEntry(indent+"  ", formatInline(key)+":", value[key])
		}
	case []any:
		text = indent + label + "\n"
		for _, element := range value {
			text += formatEntry(indent+"  ", "-", element)
		}
	}
	return text
}

// plainText matches the strings that need no quotes.
var plainText = regexp.MustCompile(`^[A-Za-z/]([\w/.@ =-]*[\w/])?$`)

func formatInline(value any) string {
	var parts []string
	switch value := value.(type) {
	case e2e.Object:
		for _, key := range slices.Sorted(maps.Keys(value)) {
			parts = append(parts, formatInline(key)+": "+formatInline(value[key]))
		}
		return "{" + strings.Join(parts, ", ") + "}"
	case []any:
		for _, element := range value {
			parts = append(parts, formatInline(element))
		}
		return "[" + strings.Join(parts, ", ") + "]"
	case string:
		if plainText.MatchString(value) && value != "true" && value != "false" {
			return value
		}
	}
	var text bytes.Buffer
	encoder := json.NewEncoder(&text)
	encoder.SetEscapeHTML(false)
	if err := encoder.Encode(value); err != nil {
		panic(err) // the value was decoded from JSON
	}
	return strings.TrimSpace(text.String())
}

// withoutZeros removes the fields that have zero values or empty lists. It returns nil if value itself is one of those.
// An empty object stays, because its presence is significant.
func withoutZeros(value any) any {
	switch value := value.(type) {
	case e2e.Object:
		out := e2e.Object{}
		for key, field := range value {
			if field = withoutZeros(field); field != nil {
				out[key] = field
			}
		}
		return out
	case []any:
		if len(value) == 0 {
			return nil
		}
		out := slices.Clone(value)
		for i, element := range out {
			if kept := withoutZeros(element); kept != nil {
				out[i] = kept
			}
		}
		return out
	}
	if value == false || value == "" || value == 0.0 {
		return nil
	}
	return value
}

// changedValues describes each value in reported that differs in current, which may have additional fields. Each
// description starts with the value's path.
func changedValues(path string, reported, current any) (changes []string) {
	switch old := reported.(type) {
	case e2e.Object:
		if len(old) == 0 || object(current) != nil {
			for _, key := range slices.Sorted(maps.Keys(old)) {
				changes = append(changes, changedValues(path+" > "+key, old[key], object(current)[key])...)
			}
			return changes
		}
	case []any:
		if len(old) == len(list(current)) {
			for i := range old {
				changes = append(changes, changedValues(fmt.Sprint(path, " > ", i), old[i], list(current)[i])...)
			}
			return changes
		}
	}
	was, is := formatInline(withoutZeros(reported)), formatInline(withoutZeros(current))
	if was == is {
		return nil
	}
	return []string{fmt.Sprintf("%s: was %s, is %s", path, was, is)}
}
