package remote

import (
	"encoding/json"
	"regexp"
	"strings"
	"sync"

	"muster/cmd/muster/output"
)

const secretName = `(?:password|passwd|passphrase|_pass|\bauth|secret|token|(?:api|access|secret|private)[_-]?key)`

// credentialPatterns match credentials that error messages may quote. The text of their groups is kept.
var credentialPatterns = sync.OnceValue(func() (all []*regexp.Regexp) {
	for _, pattern := range []string{
		`(://)[^/\s"][^\s"]*(@)`,
		`(://[^\s"?]+\?)[^\s"]+`,
		`muster_[[:alnum:]]+_[[:alnum:]]{20,}|muster\d-[\w-]{20,}|eyJ[\w-]+\.[\w-]+\.[\w-]+`,
		`((?:Bearer|Basic) )[\w.+/=~-]{8,}`,
		`(?i)(` + secretName + `(?:=|\\?": ?)|--` + secretName + ` |(?:password|api[_-]?key): )` +
			`(?:\\?"[^"\n]*"|'[^'\n]*'|[^\s"]+)`,
		`(?s)-----BEGIN [A-Z ]*PRIVATE KEY-----.*?-----END [A-Z ]*-----`,
		`-----BEGIN [A-Z ]*PRIVATE KEY-----(?:(?:\s|\\[rn])+[\w+/=]+)*`, // in a truncated message
	} {
		all = append(all, regexp.MustCompile(pattern))
	}
	return all
})

var secretField = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`(?i)` + secretName + `$`) })

// sanitize removes credentials and escapes control characters. JSON stays valid.
func sanitize(data []byte) string {
	var value any
	var text strings.Builder
	if json.Unmarshal(data, &value) == nil && output.WriteJSON(&text, redactJSON("", value), "") == nil {
		return text.String()
	}
	return output.EscapeLines(redactText(string(data)))
}

func redactText(text string) string {
	for _, pattern := range credentialPatterns() {
		text = pattern.ReplaceAllString(text, "${1}REDACTED${2}")
	}
	return text
}

func redactJSON(field string, value any) any {
	switch v := value.(type) {
	case string:
		if v != "" && secretField().MatchString(field) {
			return "REDACTED"
		}
		return redactText(v)
	case []any:
		for i := range v {
			v[i] = redactJSON(field, v[i])
		}
	case map[string]any:
		for name := range v {
			v[name] = redactJSON(name, v[name])
		}
	}
	return value
}
