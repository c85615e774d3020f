package mask

import (
	"regexp"
	"strings"

	"muster/offers/extension/composelabel"
)

// credentialKey matches the keys of labels that hold credentials, such as db.password and HAPROXY_0_AUTH. Only the end
// of a key counts, because the words before it often name a router or a service.
var credentialKey = regexp.MustCompile(
	`(?i)(pass(word|wd|phrase)?|pwd|secret|token|credentials?|key|auth|authorization|auth\.users)s?$`)

// hasCredentials matches a URL with a user name or a password. Other URLs, such as those of redirects, must stay intact.
var hasCredentials = regexp.MustCompile(`://\S*@`)

// Label masks the value of a label. inCompose is set for the services, jobs and tasks of a Compose project.
//
// A Compose file can put a variable into any label, so only muster's own labels stay visible. Elsewhere, labels
// configure load balancers and monitoring tools that have a viewer's token, so only credentials are hidden.
func Label(key, value string, inCompose bool) string {
	switch {
	case key == composelabel.PostStart, key == composelabel.PreStop, key == composelabel.Image:
		return Value(value) // they hold commands
	case strings.HasPrefix(key, "muster."), strings.HasPrefix(key, "MUSTER_"):
		return value
	case inCompose, credentialKey.MatchString(key):
		return Value(value)
	case hasCredentials.MatchString(value):
		return URI(value)
	}
	return value
}
