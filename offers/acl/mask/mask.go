package mask

import (
	"strings"

	"muster/offers/acl"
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

// Value masks a command line or the value of an environment variable. An empty value stays empty.
func Value(value string) string {
	if value == "" {
		return ""
	}
	return Placeholder
}

// Arguments masks a program and its arguments. Even the first one may be an option for an image's entrypoint.
func Arguments(args []string) []string {
	if len(args) == 0 {
		return args
	}
	return []string{Placeholder}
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

// FileName masks the query at the end of a URI, as in the name of a fetched file or the path of a health check.
func FileName(name string) string {
	if base, query, found := strings.Cut(name, "?"); found {
		return base + "?" + Value(query)
	}
	return name
}

// DockerParameter masks the value of an option of `docker run`, if that holds a command or free text.
func DockerParameter(key, value string) string {
	switch key {
	case "entrypoint", "health-cmd":
		return Value(value)
	case "env", "label", "log-opt":
		if name, text, found := strings.Cut(value, "="); found {
			return name + "=" + Value(text)
		}
	}
	return value
}
