package image

import (
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"strings"

	"muster/isolate/image/registryconfig"

	"github.com/google/go-containerregistry/pkg/authn"
)

// credentials holds the credentials of a Docker config. The key is a registry's host[:port], optionally followed by a
// repository prefix. The secrets must never be printed.
type credentials map[string]authn.AuthConfig

// parseCredentials parses the output of `docker login`: config.json, or the legacy .dockercfg.
func parseCredentials(body []byte) (credentials, error) {
	var file struct {
		Auths map[string]json.RawMessage `json:"auths"`
	}
	if json.Unmarshal(body, &file) != nil {
		return nil, errors.New("is not a valid Docker config JSON file") // the parser's error could quote a secret
	}
	if file.Auths == nil {
		var old map[string]json.RawMessage
		_ = json.Unmarshal(body, &old) // already known to be a JSON object
		file.Auths = old
	}
	out := credentials{}
	for host, raw := range file.Auths {
		var e struct {
			Auth, Username, Password     string
			IdentityToken, RegistryToken string
		}
		if json.Unmarshal(raw, &e) != nil {
			continue // this entry is some other Docker setting, not a credential
		}
		a := authn.AuthConfig{Username: e.Username, Password: e.Password, IdentityToken: e.IdentityToken, RegistryToken: e.RegistryToken}
		if e.Auth != "" {
			pair, err := base64.StdEncoding.DecodeString(e.Auth)
			user, password, ok := strings.Cut(strings.TrimRight(string(pair), "\x00"), ":")
			if err != nil || !ok {
				return nil, fmt.Errorf("auth of %q is not the base64 of user:password", host)
			}
			a.Username, a.Password = user, password
		}
		if a != (authn.AuthConfig{}) {
			out[registryKey(host)] = a
		}
	}
	return out, nil
}

// registryKey normalizes the different spellings of a registry's address.
func registryKey(host string) string {
	if _, rest, ok := strings.Cut(host, "://"); ok {
		host = rest
	}
	host = strings.TrimSuffix(host, "/")
	host = strings.TrimSuffix(strings.TrimSuffix(host, "/v1"), "/v2")
	if name, rest, _ := strings.Cut(host, "/"); registryconfig.IsDockerHub(name) {
		return strings.TrimSuffix("index.docker.io/"+rest, "/")
	}
	return host
}

// Resolve implements authn.Keychain. It returns the credentials whose key is the longest prefix of the repository's
// name.
func (c credentials) Resolve(r authn.Resource) (authn.Authenticator, error) {
	if a, ok := c.of(r.String()); ok {
		return authn.FromConfig(a), nil
	}
	return authn.Anonymous, nil
}

func (c credentials) of(repository string) (authn.AuthConfig, bool) {
	for key := repository; key != ""; {
		if a, ok := c[key]; ok {
			return a, true
		}
		n := strings.LastIndexByte(key, '/')
		key = key[:max(n, 0)]
	}
	return authn.AuthConfig{}, false
}
