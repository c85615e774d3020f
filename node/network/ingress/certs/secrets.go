package certs

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"muster/isolate/lib/backoff"
	"muster/node/netmap"
	"muster/node/netmap/route"
)

// Prefixes of the keys in Bundle.Failures. secretKeys is also used in Bundle.PEM.
const (
	secretKeys   = "secret/"   // followed by the host name
	passwordKeys = "password:" // followed by the name of the secret
)

// Failure explains why the leader has not sent a certificate or a password file.
type Failure struct {
	Reason string `json:"reason"`
	// KeepPrevious means that the node continues to use the value that it has.
	KeepPrevious bool `json:"keep_previous,omitempty"`
}

// Secrets holds the values that the routes take from secrets. They are never stored with the other certificates.
type Secrets struct {
	certificates map[string]string  // by key in Bundle.PEM
	passwords    map[string]string  // by the name of the secret
	failures     map[string]Failure // by key in Bundle.Failures
}

// NewSecrets returns an empty Secrets.
func NewSecrets() Secrets {
	return Secrets{certificates: map[string]string{}, passwords: map[string]string{}, failures: map[string]Failure{}}
}

// AddCertificate adds a host's certificate chain and key in PEM form.
func (s Secrets) AddCertificate(host, text string) { s.certificates[secretKeys+host] = text }

// FailCertificate records why a host's secret is unusable. The nodes keep their last good certificate.
func (s Secrets) FailCertificate(host string, err error) {
	s.failures[secretKeys+host] = Failure{Reason: err.Error(), KeepPrevious: true}
}

// AddPasswords adds the htpasswd file in a secret.
func (s Secrets) AddPasswords(name, text string) { s.passwords[name] = text }

// FailPasswords records why a password file is unusable. Unless keepPrevious is set, its routes deny all requests.
func (s Secrets) FailPasswords(name string, err error, keepPrevious bool) {
	s.failures[passwordKeys+name] = Failure{Reason: err.Error(), KeepPrevious: keepPrevious}
}

func (s Secrets) addTo(b *Bundle) {
	maps.Copy(b.PEM, s.certificates)
	maps.Copy(b.Failures, s.failures)
	b.Passwords = s.passwords
}

// keepPrevious adds the values of the previous bundle that the leader cannot send now.
func (b *Bundle) keepPrevious(previous Bundle) {
	for key, text := range previous.PEM {
		if b.Failures[key].KeepPrevious {
			b.PEM = withEntry(b.PEM, key, text)
		}
	}
	for name, text := range previous.Passwords {
		if b.Failures[passwordKeys+name].KeepPrevious {
			b.Passwords = withEntry(b.Passwords, name, text)
		}
	}
}

func withEntry(m map[string]string, key, value string) map[string]string {
	if m == nil {
		m = map[string]string{}
	}
	m[key] = value
	return m
}

// secretNames holds the names of the secrets that the routes of a network map use.
type secretNames struct {
	certificates map[string]string // by host
	passwords    map[string]bool
}

func secretNamesOf(m *netmap.Map) secretNames {
	names := secretNames{certificates: map[string]string{}, passwords: map[string]bool{}}
	for _, service := range m.Services {
		for _, r := range service.Routes {
			if r.CertificateSecret != "" {
				names.certificates[r.Host] = r.CertificateSecret
			}
			if r.PasswordSecret != "" {
				names.passwords[r.PasswordSecret] = true
			}
		}
	}
	return names
}

func (n secretNames) equal(other secretNames) bool {
	return maps.Equal(n.certificates, other.certificates) && maps.Equal(n.passwords, other.passwords)
}

// watchLeader signals changed whenever the leader reports a change of the secrets or of the ingress CA. The regular
// exchanges cover the time in which it fails, as it does with a leader of 0.7.0.
func (s *Syncer) watchLeader(ctx context.Context, changed chan<- struct{}) {
	newBackoff := func() backoff.Backoff { return backoff.Backoff{Min: minSyncInterval, Max: syncInterval / 3} }
	retries, revision := newBackoff(), ""
	for ctx.Err() == nil {
		next, err := s.cfg.AwaitChange(ctx, revision)
		if err != nil {
			backoff.Sleep(ctx, retries.Next())
			continue
		}
		retries = newBackoff()
		if next == revision {
			continue
		}

		revision = next
		select {
		case changed <- struct{}{}:
		default:
		}
		backoff.Sleep(ctx, minSyncInterval) // combines a burst of changes
	}
}

var errWorker = errors.New("a worker receives no secrets of routes: use a node with the role any, voter or gateway")

// secretProblem reports a host that does not have the current, valid certificate of its secret. c may be nil.
func (s *Syncer) secretProblem(host string, c *Certificate, now time.Time) error {
	own := s.set.selectFrom(host, route.SecretCertificate)
	failure, failed := s.shared.Failures[secretKeys+host]
	switch {
	case s.restricted:
		return fmt.Errorf("%s does not have the certificate of its secret: %w", host, errWorker)
	case failed && own != nil && c == own:
		return fmt.Errorf("%s keeps its previous certificate: %s", host, failure.Reason)
	case failed:
		return fmt.Errorf("%s does not have the certificate of its secret: %s", host, failure.Reason)
	case own == nil:
		return fmt.Errorf("%s does not have the certificate of its secret yet", host)
	case now.After(own.Leaf.NotAfter):
		return fmt.Errorf("the certificate in the secret of %s expired on %s: set the secret to a new one",
			host, own.Leaf.NotAfter.Format(time.DateOnly))
	case now.Before(own.Leaf.NotBefore):
		return fmt.Errorf("the certificate in the secret of %s is not valid before %s",
			host, own.Leaf.NotBefore.Format(time.RFC3339))
	}
	return nil
}

// passwordProblems reports the password files that are missing or may be outdated.
func (s *Syncer) passwordProblems() (problems []error) {
	for _, name := range slices.Sorted(maps.Keys(s.secrets.passwords)) {
		effect := "deny all requests"
		if s.passwords[name] != "" {
			effect = "keep their previous passwords"
		}

		reason := s.shared.Failures[passwordKeys+name].Reason
		if s.restricted {
			reason = errWorker.Error()
		} else if reason == "" && s.shared.Passwords[name] == "" {
			reason = "this node has not received the secret yet"
		} else if reason == "" && s.passwords[name] != s.shared.Passwords[name] {
			effect = "deny all requests"
			reason = "this node failed to save the secret"
		}
		if reason != "" {
			err := fmt.Errorf("the routes with the passwordSecret %s %s: %s", name, effect, reason)
			problems = append(problems, err)
		}
	}
	return problems
}
