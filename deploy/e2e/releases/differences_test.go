package releases

import (
	"regexp"
	"slices"
)

// differences matches the intended changes to the values that earlier releases have reported. A change is described as
// "FIXTURE > SECTION > KEY > FIELD: was OLD, is NEW".
var differences = []*regexp.Regexp{
	// Compose has added the second constraint, to keep the users of a shared volume together. A label now does that.
	regexp.MustCompile(`^0\.[345]\.0 > services > /blog/\w+ > constraints: was .*, is \[\[hostname, IS, voter1\]\]$`),
	// After a snapshot is restored, the users of a shared volume follow it. The listings show that they otherwise do not.
	regexp.MustCompile(`^[^ ]+ > services > /blog/\w+ > labels > muster.compose.follows: was node, is volumes$`),
	// A Kubernetes cluster that predates the baseline gets it.
	regexp.MustCompile(`^0\.[45]\.0(-adopted)? > kubernetes > .*baseline: was .*, is true$`),
}

func isIntended(change string) bool {
	return slices.ContainsFunc(differences, func(d *regexp.Regexp) bool { return d.MatchString(change) })
}
