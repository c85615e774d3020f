package certapi

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"

	"muster/node/frameworks/services"
	"muster/node/netmap/route"
	"muster/node/network/ingress/certs"
	"muster/node/secrets"
	"muster/node/secrets/routesecret"
)

// SecretStore reads secrets on the leader. secrets.Store implements it.
type SecretStore interface {
	// ValueForAdmin returns the current value, whatever its scope. The service scheduler has checked the scope, and the
	// store rejects a change of the scope that would exclude a route's service.
	ValueForAdmin(name string) ([]byte, error)
}

// watchedSecrets is a SecretStore that records the names that it was asked for. A change of any other secret cannot
// make the data of an ingress node outdated, so it need not wake them.
type watchedSecrets struct {
	store SecretStore
	names sync.Map // the set of names, without their leading slashes
}

func (w *watchedSecrets) ValueForAdmin(name string) ([]byte, error) {
	w.names.Store(strings.TrimPrefix(name, "/"), true) // first, so that a concurrent change is either read or announced
	return w.store.ValueForAdmin(name)
}

func (w *watchedSecrets) wasRead(name string) bool {
	_, found := w.names.Load(strings.TrimPrefix(name, "/"))
	return found
}

// readSecrets adds the current values of the secrets that the services' routes name.
func readSecrets(store SecretStore, definitions []services.NetworkDefinition, into certs.Secrets) {
	hosts, passwords := map[string][]string{}, map[string]bool{} // by the name of the secret
	for _, d := range definitions {
		for _, r := range d.Routes {
			if r.Certificate == route.SecretCertificate {
				hosts[r.CertificateSecret] = append(hosts[r.CertificateSecret], r.Host)
			}
			if r.PasswordSecret != "" {
				passwords[r.PasswordSecret] = true
			}
		}
	}

	for name := range hosts {
		addCertificate(store, name, hosts[name], into)
	}
	for name := range passwords {
		text, err := readPasswords(store, name)
		if err != nil {
			into.FailPasswords(name, err, errors.Is(err, secrets.ErrLocked)) // a locked secret cannot be changed either
		} else {
			into.AddPasswords(name, text)
		}
	}
}

func addCertificate(store SecretStore, name string, hosts []string, into certs.Secrets) {
	c, err := readCertificate(store, name)
	if err != nil {
		for _, host := range hosts {
			into.FailCertificate(host, err)
		}
		return
	}

	text := c.PEM()
	for _, host := range hosts {
		if err := c.CheckHost(host); err != nil {
			into.FailCertificate(host, unusable(name, err))
		} else {
			into.AddCertificate(host, text)
		}
	}
}

func readCertificate(store SecretStore, name string) (*routesecret.Certificate, error) {
	value, err := store.ValueForAdmin(name)
	if err != nil {
		return nil, err
	}
	c, err := routesecret.ParseCertificate(value)
	if err != nil {
		return nil, unusable(name, err)
	}
	return c, nil
}

// readPasswords returns the file in UTF-8 and without comments.
func readPasswords(store SecretStore, name string) (string, error) {
	value, err := store.ValueForAdmin(name)
	if err != nil {
		return "", err
	}
	hashes, err := routesecret.ParsePasswords(value)
	if err != nil {
		return "", unusable(name, err)
	}

	var text strings.Builder
	for _, user := range slices.Sorted(maps.Keys(hashes)) {
		fmt.Fprintf(&text, "%s:%s\n", user, hashes[user])
	}
	return text.String(), nil
}

func unusable(name string, err error) error {
	return fmt.Errorf("secret %s is unusable: %w", name, err)
}
