package image

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"

	"muster/isolate/image/registryconfig"
)

// RegistrySettings returns the node's current settings. It runs the credential helper of each registry that
// docker_config names, and omits credentials that are not a user name and a password.
func (s *Store) RegistrySettings(ctx context.Context) (registryconfig.Settings, error) {
	if err := s.loadCredentials(); err != nil {
		s.log.Warn("failed to read docker_config; using the previous credentials", "err", err)
	}
	accounts := maps.Clone(*s.accounts.Load())
	var unavailable []string
	for registry := range s.helpers.Load().registries() {
		found, helperFailed := s.lookUpCredentials(ctx, registry)
		if accounts[registry] = found[registry]; helperFailed {
			unavailable = append(unavailable, registry)
		}
	}
	cas, err := readTrustedCAs()
	out := registryconfig.Settings{
		Insecure: s.transport.insecure, Auths: map[string]registryconfig.Account{}, CAs: cas, Unavailable: unavailable,
	}
	for key, a := range accounts {
		if a.Password != "" {
			out.Auths[key] = registryconfig.Account{Username: a.Username, Password: a.Password}
		}
	}
	return out, err
}

// registries returns the registries that are known to use a helper. h may be nil.
func (h *helpers) registries() map[string]bool {
	if h == nil {
		return nil
	}
	all := map[string]bool{}
	for host := range h.ByRegistry {
		all[registryKey(host)] = true
	}
	if h.Store != "" {
		for host := range h.Logins {
			all[registryKey(host)] = true
		}
	}
	return all
}

// readTrustedCAs reads the first bundle that exists, as crypto/x509 does.
func readTrustedCAs() (string, error) {
	for _, file := range []string{
		os.Getenv("SSL_CERT_FILE"), "/etc/ssl/certs/ca-certificates.crt", "/etc/pki/tls/certs/ca-bundle.crt",
		"/etc/ssl/ca-bundle.pem", "/etc/pki/ca-trust/extracted/pem/tls-ca-bundle.pem", "/etc/ssl/cert.pem",
	} {
		if bundle, err := os.ReadFile(file); err == nil {
			return string(bundle), nil
		} else if !errors.Is(err, fs.ErrNotExist) {
			return "", fmt.Errorf("read the trusted CAs: %w", err)
		}
	}
	return "", nil
}
