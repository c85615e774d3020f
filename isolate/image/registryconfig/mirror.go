package registryconfig

import (
	"errors"
	"fmt"
	"net/url"
	"regexp"
	"strings"
)

// Mirror is an image registry that serves the images of another one.
type Mirror struct {
	Host     string // host[:port]
	Prefix   string // path under which it stores the repositories, without outer slashes; may be empty
	Insecure bool   // it uses plain HTTP
}

const mirrorSyntax = "want https://HOST[:PORT][/PREFIX] or http://HOST[:PORT][/PREFIX]"

// repositoryPath is the syntax of a repository's name in the OCI distribution specification.
var repositoryPath = regexp.MustCompile(`^[a-z0-9]+((\.|_|__|-+|/)[a-z0-9]+)*$`)

// ParseMirror parses the URL of a mirror. The scheme defaults to https. Errors do not contain passwords.
func ParseMirror(text string) (Mirror, error) {
	if !strings.Contains(text, "://") {
		text = "https://" + text
	}
	u, err := url.Parse(text)
	if err != nil {
		return Mirror{}, errors.New("the value is not a URL: " + mirrorSyntax)
	}

	m := Mirror{Host: u.Host, Prefix: PrefixOf(u), Insecure: u.Scheme == "http"}
	var fault string
	switch {
	case u.Scheme != "https" && u.Scheme != "http":
		fault = "is neither http nor https"
	case u.Host == "" || u.User != nil || u.RawQuery != "":
		fault = "is not a valid registry"
	case m.Prefix != "" && !repositoryPath.MatchString(m.Prefix):
		fault = "has a path that is not a lowercase repository name"
	case m.Prefix != "" && IsDockerHub(m.Host):
		fault = "is Docker Hub, which takes no path"
	default:
		return m, nil
	}
	return Mirror{}, fmt.Errorf("%.200q %s: %s", u.Redacted(), fault, mirrorSyntax)
}

// PrefixOf returns the prefix of the repositories in a mirror's URL. The path may begin with the API's root /v2, as it
// does in containerd's settings.
func PrefixOf(u *url.URL) string {
	return strings.Trim(strings.TrimPrefix(u.Path+"/", "/v2/"), "/")
}

// IsDockerHub reports whether host is one of the host names of Docker Hub.
func IsDockerHub(host string) bool {
	return host == "docker.io" || host == "index.docker.io" || host == "registry-1.docker.io" ||
		host == "registry.docker.io"
}
