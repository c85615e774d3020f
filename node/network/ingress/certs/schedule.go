package certs

import (
	"cmp"
	"context"
	"crypto/x509"
	"errors"
	"log/slog"
	"time"

	"github.com/mholt/acmez/v3/acme"

	"muster/node/netmap/route"
)

const (
	// A host is deferred for the time since its first failure divided by backoffDivisor. A new DNS record is then
	// noticed soon, and a missing one does not reach the CA's limit of consecutive failures.
	backoffDivisor = 8
	maxBackoff     = 24 * time.Hour
	maxRetryAfter  = 7 * 24 * time.Hour // the longest period of a Let's Encrypt rate limit

	// The intervals between queries for a certificate's renewal information (ARI; RFC 9773, section 4.3).
	minQueryInterval     = time.Minute
	defaultQueryInterval = 6 * time.Hour
	maxQueryInterval     = 24 * time.Hour
	queryTimeout         = 30 * time.Second
)

// Schedule is an ingress node's report on when the ACME CA wants orders.
type Schedule struct {
	Deferred map[string]time.Duration `json:"deferred,omitempty"` // time until the next order, by host
	Renew    []string                 `json:"renew,omitempty"`    // ARI identifiers of the certificates to replace now
}

// scheduleState holds the responses of the ACME CA from which a node derives its Schedule. The keys are hosts.
type scheduleState struct {
	failures map[string]orderFailure
	saved    map[string]orderFailure // the content of failuresFile
	renewals map[string]renewal
}

// orderFailure describes a host's consecutive failed orders.
type orderFailure struct {
	Error string    `json:"error"`
	Since time.Time `json:"since"`
	Retry time.Time `json:"retry"`
}

// renewal is the CA's renewal information for a certificate.
type renewal struct {
	leaf      *x509.Certificate
	info      acme.RenewalInfo // without a window if the CA has not provided one
	nextQuery time.Time
}

func (r renewal) isDueFor(leaf *x509.Certificate) bool {
	return leaf.Equal(r.leaf) && r.info.HasWindow() && time.Now().After(r.info.SelectedTime)
}

// renewalID returns the ARI identifier of a certificate, or "" if it has none. leaf may be nil.
func renewalID(leaf *x509.Certificate) string {
	if leaf != nil {
		if id, err := acme.ARIUniqueIdentifier(leaf); err == nil {
			return id
		}
	}
	return ""
}

func newScheduleState() *scheduleState {
	return &scheduleState{failures: map[string]orderFailure{}, renewals: map[string]renewal{}}
}

// dropChanged deletes the state of the hosts that were removed or have another certificate source.
func (s *scheduleState) dropChanged(old, current map[string]route.CertificateSource) {
	for host, source := range old {
		if now, ok := current[host]; !ok || now != source {
			delete(s.failures, host)
			delete(s.renewals, host)
		}
	}
}

func (s *scheduleState) recordOrder(r orderResult) {
	if r.err == nil {
		delete(s.failures, r.host)
		return
	}
	now, previous := time.Now(), s.failures[r.host]
	if now.Sub(previous.Retry) > maxRetryAfter { // another node's order has succeeded since
		previous = orderFailure{}
	}
	since := cmp.Or(previous.Since, now)
	delay := max(min(now.Sub(since)/backoffDivisor, maxBackoff), min(r.retryAfter, maxRetryAfter))
	s.failures[r.host] = orderFailure{r.err.Error(), since, now.Add(delay)}
}

func (s *scheduleState) report() (out Schedule) {
	deferred := map[string]time.Duration{}
	for host, f := range s.failures {
		if left := time.Until(f.Retry); left > 0 {
			deferred[host], out.Deferred = left, deferred
		}
	}
	for _, r := range s.renewals {
		if r.isDueFor(r.leaf) {
			out.Renew = append(out.Renew, renewalID(r.leaf))
		}
	}
	return out
}

// dueQueries returns the served ACME certificates whose renewal information is missing or stale.
func (s *scheduleState) dueQueries(hosts map[string]route.CertificateSource, set *Set) map[string]renewal {
	due := map[string]renewal{}
	for host, source := range hosts {
		switch c, known := set.Select(host, source), s.renewals[host]; {
		case c == nil || c.Source != route.ACMECertificate:
		case !c.Leaf.Equal(known.leaf):
			due[host] = renewal{leaf: c.Leaf}
		case time.Now().After(known.nextQuery):
			due[host] = known
		}
	}
	return due
}

// queryRenewals updates renewals from the CA and returns them. A certificate without renewal information is still
// renewed by its age.
func (a ACME) queryRenewals(ctx context.Context, renewals map[string]renewal, log *slog.Logger) map[string]renewal {
	for host, r := range renewals {
		info, err := a.queryRenewal(ctx, r.leaf)
		if ctx.Err() != nil {
			return nil
		}
		if err != nil && !errors.Is(err, acme.ErrUnsupported) {
			log.Warn("failed to get renewal information from the ACME CA", "host", host, "err", err)
		}
		if err == nil && !info.SameWindow(r.info) { // otherwise keep the time that was randomly selected
			r.info = info
		}
		interval := defaultQueryInterval
		if info.RetryAfter != nil {
			interval = min(max(time.Until(*info.RetryAfter), minQueryInterval), maxQueryInterval)
		}
		r.nextQuery = time.Now().Add(interval)
		renewals[host] = r
	}
	return renewals
}

func (a ACME) queryRenewal(ctx context.Context, leaf *x509.Certificate) (acme.RenewalInfo, error) {
	ctx, cancel := context.WithTimeout(ctx, queryTimeout)
	defer cancel()
	c, err := a.newClient()
	if err != nil {
		return acme.RenewalInfo{}, err
	}
	defer c.transport.CloseIdleConnections()
	return c.GetRenewalInfo(ctx, leaf)
}
