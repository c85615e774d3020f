package certs

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"muster/isolate/lib/durable"
	"muster/node/netmap"
	"muster/node/netmap/route"
)

const (
	syncInterval = 30 * time.Second
	// The interval between syncs with the leader drops to minSyncInterval when the hosts change, a certificate is added
	// or a sync fails. It then doubles after each sync.
	minSyncInterval = 250 * time.Millisecond
	syncTimeout     = 30 * time.Second
	localFileKeys   = fileKeys + "local/" // key prefix in a Bundle for this node's own certificate files
)

// Config configures a Syncer.
type Config struct {
	Dir     string // receives File, PasswordsFile and failuresFile
	FileDir string // holds the operator's certificates [none]
	ACME    ACME

	Map       func() (*netmap.Map, <-chan struct{})            // see network.LocalMap
	Sync      func(context.Context, Request) (Response, error) // calls the leader's Store
	Listening func() bool                                      // reports whether the proxy can respond to challenges

	// AwaitChange returns the leader's revision of the secrets and the ingress CA. If that equals the given one, it
	// waits some time for a change first. It may be nil.
	AwaitChange func(ctx context.Context, revision string) (string, error)
}

// HostStatus describes the certificate that a host is served with.
type HostStatus struct {
	Host    string                  `json:"host"`
	Source  route.CertificateSource `json:"source,omitempty"` // empty if the host has no certificate
	Expires time.Time               `json:"expires,omitzero"`

	ValidFrom time.Time `json:"-"` // only for the node's own checks
	Problem   error     `json:"-"` // likewise
}

// Syncer keeps an ingress node's certificates up to date. While there is no leader, the node keeps serving its existing
// certificates.
type Syncer struct {
	cfg Config
	log *slog.Logger

	// Owned by Run.
	hosts      map[string]route.CertificateSource
	secrets    secretNames
	request    Request           // the next request to the leader; Files and Ordered are kept between requests
	shared     Bundle            // the certificates last received from the leader
	written    Bundle            // the certificates last written to disk
	set        *Set              // written, parsed
	passwords  map[string]string // the content of PasswordsFile
	restricted bool              // from the latest response
	ordering   bool
	schedule   *scheduleState

	mu       sync.Mutex
	status   []HostStatus
	problems []string
}

// NewSyncer returns a Syncer.
func NewSyncer(cfg Config, log *slog.Logger) *Syncer {
	return &Syncer{cfg: cfg, log: log, schedule: newScheduleState(), request: Request{
		Directory: cfg.ACME.Directory, Files: map[string]string{}, Ordered: map[string]string{},
	}}
}

// Status returns the certificates of the exposed hosts, and the current problems.
func (s *Syncer) Status() (hosts []HostStatus, problems []string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.status, s.problems
}

type orderResult struct {
	host, text string
	err        error
	retryAfter time.Duration // requested by the CA
}

// Run synchronizes the certificates with the leader until ctx is done.
func (s *Syncer) Run(ctx context.Context) {
	s.restore()
	var background sync.WaitGroup
	defer background.Wait()
	results, timer, interval := make(chan orderResult, 1), time.NewTimer(0), minSyncInterval
	defer timer.Stop()
	renewals, querying := make(chan map[string]renewal, 1), false
	syncNow := func() { interval = minSyncInterval; timer.Reset(0) }
	leaderChanged := make(chan struct{}, 1)
	startWatch := sync.OnceFunc(func() { background.Go(func() { s.watchLeader(ctx, leaderChanged) }) })
	for {
		m, changed := s.cfg.Map()
		if hosts := hostsOf(m); !maps.Equal(hosts, s.hosts) {
			s.schedule.dropChanged(s.hosts, hosts)
			s.hosts = hosts
			syncNow()
		}
		if secrets := secretNamesOf(m); !secrets.equal(s.secrets) {
			s.secrets = secrets
			syncNow()
		}
		if s.cfg.AwaitChange != nil && len(s.hosts)+len(s.secrets.passwords) > 0 {
			startWatch()
		}
		select {
		case <-ctx.Done():
			return
		case <-changed:
		case <-leaderChanged:
			timer.Reset(0)
		case r := <-results:
			s.finishOrder(r)
			syncNow()
		case r := <-renewals:
			maps.Copy(s.schedule.renewals, r)
			querying = false
		case <-timer.C:
			response := s.sync(ctx)
			// A new leader does not know which hosts this node has deferred.
			if response.Order != "" && !time.Now().Before(s.schedule.failures[response.Order].Retry) {
				s.ordering = true
				background.Go(func() { results <- s.cfg.ACME.order(ctx, response) })
			}
			if due := s.schedule.dueQueries(s.hosts, s.set); len(due) > 0 && s.cfg.ACME.Directory != "" && !querying {
				querying = true
				background.Go(func() { renewals <- s.cfg.ACME.queryRenewals(ctx, due, s.log) })
			}
			if response.Bundle != nil {
				interval = minSyncInterval
			}
			timer.Reset(interval)
			interval = min(2*interval, syncInterval)
		}
	}
}

// restore loads the certificates and failed orders that were saved on disk before the daemon restarted.
func (s *Syncer) restore() {
	if err := s.schedule.loadFailures(s.cfg); err != nil {
		s.log.Warn("failed to read the times of the next ACME orders", "err", err)
	}
	b, err := readBundle(s.cfg.Dir)
	if err != nil {
		s.log.Warn("replacing damaged ingress certificates", "err", err)
	}
	s.written, s.set = b, b.parse()
	s.passwords, err = LoadPasswords(s.cfg.Dir)
	if err != nil {
		s.log.Warn("replacing the damaged passwords of routes", "err", err)
	}
	s.shared = Bundle{Thumbprint: b.Thumbprint, PEM: map[string]string{}, Passwords: s.passwords}
	for key, text := range b.PEM {
		if name, ok := strings.CutPrefix(key, localFileKeys); ok {
			s.request.Files[name] = text
		} else {
			s.shared.PEM[key] = text
		}
	}
}

func hostsOf(m *netmap.Map) map[string]route.CertificateSource {
	hosts := map[string]route.CertificateSource{}
	for _, service := range m.Services {
		AddHosts(hosts, service.Routes)
	}
	return hosts
}

// AddHosts adds the host name of each route that is served over HTTPS to the given map.
func AddHosts(hosts map[string]route.CertificateSource, routes []route.Route) {
	for _, r := range routes {
		if r.Host != "" && r.Host != route.AnyHost && r.Certificate != route.NoCertificate {
			hosts[r.Host] = r.Certificate
		}
	}
}

func (s *Syncer) finishOrder(r orderResult) {
	s.ordering = false
	if s.schedule.recordOrder(r); r.err == nil {
		s.log.Info("obtained a certificate from the ACME CA", "host", r.host)
		s.request.Ordered[r.host] = r.text
	}
}

// sync exchanges certificates with the leader, writes the result to disk, and updates the status.
func (s *Syncer) sync(ctx context.Context) Response {
	var problems []error
	s.request.Files, problems = readFiles(s.cfg.FileDir, s.request.Files)
	if err := s.schedule.saveFailures(s.cfg); err != nil {
		problems = append(problems, fmt.Errorf("failed to save the times of the next ACME orders: %w", err))
	}
	s.request.CanOrder = !s.ordering && s.written.Thumbprint != "" && s.cfg.Listening()
	if s.request.Directory != "" {
		s.request.Schedule = s.schedule.report()
	}
	soon, cancel := context.WithTimeout(ctx, syncTimeout)
	defer cancel()
	response, err := s.cfg.Sync(soon, s.request)
	if ctx.Err() != nil {
		return Response{}
	}
	if err != nil {
		problems = append(problems, fmt.Errorf("failed to get the certificates from the leader: %w", err))
	} else {
		s.request.Have, s.request.Ordered, s.restricted = response.Digest, map[string]string{}, response.Restricted
		if response.Bundle != nil {
			response.Bundle.keepPrevious(s.shared)
			s.shared = *response.Bundle
		}
	}
	if err := s.writePasswords(); err != nil {
		problems = append(problems, fmt.Errorf("failed to save the passwords: %w", err))
	}
	if err := s.write(); err != nil {
		problems = append(problems, fmt.Errorf("failed to save the certificates: %w", err))
	}
	s.updateStatus(problems)
	return response
}

// write saves the certificates for the proxy to load. It includes this node's own certificate files directly, so that
// they are served even without a leader.
func (s *Syncer) write() error {
	b := Bundle{Thumbprint: s.shared.Thumbprint, PEM: map[string]string{}}
	maps.Copy(b.PEM, s.shared.PEM)
	for name, text := range s.request.Files {
		b.PEM[localFileKeys+name] = text
	}
	if maps.Equal(b.PEM, s.written.PEM) && b.Thumbprint == s.written.Thumbprint {
		return nil
	}
	err := s.save(File, b)
	if err == nil {
		s.written, s.set = b, b.parse()
	}
	return err
}

func (s *Syncer) updateStatus(errs []error) {
	if s.restricted && s.cfg.ACME.Directory != "" {
		errs = append(errs, errors.New("a worker cannot use ACME: use the node role any, voter or gateway"))
	}
	errs = append(errs, s.passwordProblems()...)
	var status []HostStatus
	for _, host := range slices.Sorted(maps.Keys(s.hosts)) {
		h, c := HostStatus{Host: host}, s.set.Select(host, s.hosts[host])
		if c != nil {
			h.Source, h.ValidFrom, h.Expires = c.Source, c.Leaf.NotBefore, c.Leaf.NotAfter
		}
		h.Problem = s.hostProblem(host, c)
		status = append(status, h)
		errs = append(errs, h.Problem)
	}
	var problems []string
	_, before := s.Status()
	for _, err := range errs {
		if err == nil {
			continue
		}
		if problems = append(problems, err.Error()); !slices.Contains(before, err.Error()) {
			s.log.Warn("ingress certificate problem", "err", err)
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.status, s.problems = status, problems
}

// hostProblem returns an error that describes what is wrong with a host's certificate, or nil if nothing is.
func (s *Syncer) hostProblem(host string, c *Certificate) error {
	source, now := s.hosts[host], time.Now()
	if source == route.SecretCertificate {
		return s.secretProblem(host, c, now)
	}
	refusal := s.shared.Failures[clusterKeys+host].Reason
	settled := c != nil && c.Source != route.ClusterCertificate && !renewalDue(c.Leaf, now) &&
		!s.schedule.renewals[host].isDueFor(c.Leaf)
	switch failure := s.schedule.failures[host]; {
	case failure.Error != "" && source.AllowsACME() && !settled:
		return fmt.Errorf("failed to obtain a certificate for %s from the ACME CA: %s; next attempt after %s", host,
			failure.Error, failure.Retry.UTC().Format(time.RFC3339))
	case c == nil && source == route.FileCertificate:
		return fmt.Errorf("%s has no certificate: no file in ingress_cert_dir matches it", host)
	case c == nil && source == route.ACMECertificate && s.cfg.ACME.Directory == "":
		return fmt.Errorf("%s has no certificate: set acme_email or acme_directory on an ingress node", host)
	case c == nil && refusal != "" && (source == route.ClusterCertificate || s.shared.Thumbprint == ""):
		return fmt.Errorf("%s has no certificate: %s", host, refusal)
	case c == nil && refusal != "":
		return fmt.Errorf("%s has no certificate from the ACME CA yet, and %s", host, refusal)
	case c == nil:
		return fmt.Errorf("%s has no certificate yet", host)
	}
	// Report an expired certificate file. With the source "auto", the proxy silently falls back to another certificate,
	// which clients may not trust.
	if file := s.set.Select(host, route.FileCertificate); file != nil && source == route.AutoCertificate &&
		c.Source == route.ClusterCertificate {
		c = file
	}
	if now.After(c.Leaf.NotAfter) {
		return fmt.Errorf("the %s certificate for %s expired on %s", c.Source, host,
			c.Leaf.NotAfter.Format(time.DateOnly))
	}
	return nil
}

// DeleteSaved deletes the files that a Syncer has written to dir.
func DeleteSaved(dir string) error {
	var errs []error
	for _, name := range []string{File, PasswordsFile, failuresFile} {
		errs = append(errs, durable.Remove(filepath.Join(dir, name)))
	}
	return errors.Join(errs...)
}
