package mask

import (
	"strings"

	"muster/offers/acl"
	"muster/offers/extension/composelabel"
)

// Placeholder replaces a hidden text.
const Placeholder = "REDACTED"

// Rules authorizes callers. *acl.Rules implements it.
type Rules interface {
	AllowsSome(principal string, do acl.Action) bool
}

// Applies reports whether a principal gets masked responses, because it may run no tasks and so may change no
// definition. That covers viewers, and anonymous clients of a cluster that has users. The rules may be nil.
//
// A principal that may change a definition must get its real values, because clients send back what they have read.
func Applies(rules Rules, principal string) bool {
	return rules != nil && !rules.AllowsSome(principal, acl.RunTasks)
}

// Value masks the value of an environment variable. An empty value stays empty.
func Value(value string) string {
	if value == "" {
		return ""
	}
	return Placeholder
}

// URI masks the user name, the password and the query of a URI. The URI need not be valid: a password often contains
// characters that should have been escaped.
func URI(uri string) string {
	scheme, rest, isURL := strings.Cut(uri, "://")
	if !isURL {
		return uri
	}

	authority, _, _ := strings.Cut(rest, "/")
	if at := strings.LastIndex(rest, "@"); at >= 0 && strings.ContainsAny(authority, ":@") {
		if strings.Contains(rest[:at], "?") { // the rest is either the host or a part of the query
			return scheme + "://" + Placeholder
		}
		rest = Placeholder + rest[at:]
	}
	return scheme + "://" + FileName(rest)
}

// FileName masks the query in the name of a fetched file, which is the end of its URI.
func FileName(name string) string {
	if base, query, found := strings.Cut(name, "?"); found {
		return base + "?" + Value(query)
	}
	return name
}

// DockerParameter masks the value of an option of `docker run`, if that sets an environment variable.
func DockerParameter(key, value string) string {
	if name, text, found := strings.Cut(value, "="); found && key == "env" {
		return name + "=" + Value(text)
	}
	return value
}

// Label masks the value of a label that stores environment variables.
func Label(key, value string) string {
	if key == composelabel.PostStart || key == composelabel.PreStop {
		return Value(value)
	}
	return value
}
