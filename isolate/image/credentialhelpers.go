package image

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"muster/isolate/image/registryconfig"

	"github.com/google/go-containerregistry/pkg/authn"
)

// helperTimeout limits how long a credential helper may run. Some helpers call a cloud API.
const helperTimeout = 30 * time.Second

// errNoCredentials has the text that a credential helper prints for a registry without a login.
var errNoCredentials = errors.New("credentials not found in native keychain")

// helpers lists the credential helpers in a Docker config.
type helpers struct {
	Store      string              `json:"credsStore"`  // default helper for all registries
	ByRegistry map[string]string   `json:"credHelpers"` // helper by registry
	Logins     map[string]struct{} `json:"auths"`       // `docker login` adds an empty entry if it uses Store
}

// loadCredentials reloads docker_config. Cloud tokens expire within hours and are renewed by rewriting the file.
func (s *Store) loadCredentials() error {
	if s.cfg.Auth == "" {
		s.accounts.Store(&credentials{})
		return nil
	}
	body, err := textOrFile(s.cfg.Auth)
	if err != nil {
		return err
	}
	accounts, err := parseCredentials(body)
	if err != nil {
		return err
	}
	var by helpers
	_ = json.Unmarshal(body, &by) // already known to be valid JSON; the legacy format has no helpers
	s.accounts.Store(&accounts)
	s.helpers.Store(&by)
	return nil
}

// credentialsFor returns the node's image registry credentials, including any that the credential helper supplies for
// the given registry. If docker_config cannot be reloaded, its previous content is used.
func (s *Store) credentialsFor(ctx context.Context, registry string) credentials {
	accounts, _ := s.lookUpCredentials(ctx, registry)
	return accounts
}

// lookUpCredentials is like credentialsFor, but also reports whether the helper failed. A logout is not a failure.
func (s *Store) lookUpCredentials(ctx context.Context, registry string) (_ credentials, helperFailed bool) {
	if err := s.loadCredentials(); err != nil {
		s.log.Warn("failed to read docker_config; using the previous credentials", "err", err)
	}
	accounts, by := *s.accounts.Load(), s.helpers.Load()
	if by == nil {
		return accounts, false
	}
	server, program := registry, by.Store
	if registryconfig.IsDockerHub(registry) {
		server = "https://index.docker.io/v1/" // the key under which `docker login` stores Docker Hub's account
	}
	for host, helper := range by.ByRegistry {
		if registryKey(host) == registryKey(registry) {
			server, program = host, helper
		}
	}
	if program == "" {
		return accounts, false
	}
	a, err := runHelper(ctx, program, server)
	if err != nil {
		s.log.Warn("failed to get credentials from credential helper", "registry", registry, "helper", program, "err", err)
		return accounts, !errors.Is(err, errNoCredentials)
	}
	// As in Docker, a credential helper takes precedence over an entry in the "auths" section, because that entry may
	// be out of date.
	with := maps.Clone(accounts)
	with[registryKey(registry)] = a
	return with, false
}

// runHelper runs "docker-credential-PROGRAM get", as Docker does. The helper's output is never logged.
func runHelper(ctx context.Context, program, server string) (authn.AuthConfig, error) {
	if program != filepath.Base(program) {
		return authn.AuthConfig{}, fmt.Errorf("%q is not a valid credential helper name", program)
	}
	ctx, cancel := context.WithTimeout(ctx, helperTimeout)
	defer cancel()
	c := exec.CommandContext(ctx, "docker-credential-"+program, "get")
	c.Stdin = strings.NewReader(server)
	c.WaitDelay = time.Second
	body, err := c.Output()
	if string(bytes.TrimSpace(body)) == errNoCredentials.Error() {
		err = errNoCredentials
	}
	if err != nil {
		return authn.AuthConfig{}, fmt.Errorf("docker-credential-%s get: %w", program, err)
	}
	var printed struct{ Username, Secret string }
	if err := json.Unmarshal(bytes.TrimSpace(body), &printed); err == nil && printed.Secret == "" {
		return authn.AuthConfig{}, fmt.Errorf("docker-credential-%s get: %w", program, errNoCredentials)
	} else if err != nil {
		return authn.AuthConfig{}, fmt.Errorf("docker-credential-%s get: the response contains no secret", program)
	}
	if printed.Username == "<token>" {
		return authn.AuthConfig{IdentityToken: printed.Secret}, nil
	}
	return authn.AuthConfig{Username: printed.Username, Password: printed.Secret}, nil
}
