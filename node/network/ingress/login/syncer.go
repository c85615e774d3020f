package login

import (
	"context"
	"crypto/ed25519"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"muster/isolate/lib/durable"
	"muster/node/netmap"
	"muster/node/users"
)

const (
	refreshInterval = 15 * time.Second // for the key, which changes with the cluster's CA, and for the web UI's address
	retryInterval   = time.Second      // while one of them is unknown, or the file cannot be written
	fetchTimeout    = 5 * time.Second
)

// Config configures a Syncer.
type Config struct {
	Dir string // receives File
	URL string // of the web UI [the first of APIAddresses]

	Map          func() (*netmap.Map, <-chan struct{}) // see network.LocalMap
	Users        func() *users.Table                   // see users.Replica
	APIAddresses func() []string                       // of the nodes that may receive credentials, the best first
	FetchKey     func(context.Context) (ed25519.PublicKey, error)
}

// Syncer keeps an ingress node's File up to date while a route has login. Otherwise it sends no requests and sets no
// timer.
type Syncer struct {
	cfg Config
	log *slog.Logger

	// Owned by Run.
	state   State
	written *users.Table // the source of the users in the file; nil if the file is missing or outdated
	keyErr  error        // of the last attempt to fetch the key

	mu       sync.Mutex
	problems []string
}

// NewSyncer returns a Syncer.
func NewSyncer(cfg Config, log *slog.Logger) *Syncer { return &Syncer{cfg: cfg, log: log} }

// Problems returns the reasons why users cannot sign in at this node.
func (s *Syncer) Problems() []string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.problems
}

func (s *Syncer) setProblems(problems []string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.problems = problems
}

// Run updates the file until ctx is done. It starts from the key in the file, so that sessions stay valid when the
// daemon restarts without a leader.
func (s *Syncer) Run(ctx context.Context) {
	var err error
	s.state, err = Load(s.cfg.Dir)
	if err != nil {
		s.log.Warn("replacing the damaged users of routes with login", "err", err)
	}

	for ctx.Err() == nil {
		s.syncWhileNeeded(ctx)
		if ctx.Err() != nil {
			return
		}
		// Delete the file, or else a later route would start with outdated users.
		s.written = nil
		s.setProblems(nil)
		if err := DeleteSaved(s.cfg.Dir); err != nil {
			s.log.Warn("failed to delete the users of routes with login", "err", err)
		}
		s.awaitLoginRoute(ctx)
	}
}

// DeleteSaved deletes the File in dir.
func DeleteSaved(dir string) error { return durable.Remove(filepath.Join(dir, File)) }

func (s *Syncer) awaitLoginRoute(ctx context.Context) {
	for ctx.Err() == nil {
		m, changed := s.cfg.Map()
		if hasLoginRoute(m) {
			return
		}
		select {
		case <-ctx.Done():
		case <-changed:
		}
	}
}

func hasLoginRoute(m *netmap.Map) bool {
	for _, service := range m.Services {
		if slices.ContainsFunc(service.Routes, func(r netmap.Route) bool { return r.Login != "" }) {
			return true
		}
	}
	return false
}

// syncWhileNeeded returns when ctx is done or no route has login.
func (s *Syncer) syncWhileNeeded(ctx context.Context) {
	refresh := time.NewTimer(0)
	defer refresh.Stop()
	for {
		m, mapChanged := s.cfg.Map()
		if !hasLoginRoute(m) {
			return
		}

		table := s.cfg.Users()
		err := s.store(table)
		s.setProblems(s.listProblems(err))
		var retry <-chan time.Time
		if err != nil {
			retry = time.After(retryInterval)
		}

		select {
		case <-ctx.Done():
			return
		case <-mapChanged:
		case <-table.Replaced():
		case <-retry:
		case <-refresh.C:
			refresh.Reset(s.refresh(ctx))
		}
	}
}

// refresh updates the key and the address, and returns the time until the next call. It keeps those that are
// unavailable.
func (s *Syncer) refresh(ctx context.Context) time.Duration {
	ctx, cancel := context.WithTimeout(ctx, fetchTimeout)
	defer cancel()
	key, err := s.cfg.FetchKey(ctx)
	s.keyErr = err
	if err == nil && !key.Equal(s.state.Key) {
		s.state.Key = key
		s.written = nil
	}
	if url := s.signInURL(); url != "" && url != s.state.URL {
		s.state.URL = url
		s.written = nil
	}

	if s.state.Key == nil || s.state.URL == "" {
		return retryInterval
	}
	return refreshInterval
}

func (s *Syncer) signInURL() string {
	if s.cfg.URL != "" {
		return strings.TrimSuffix(s.cfg.URL, "/")
	}
	if addresses := s.cfg.APIAddresses(); len(addresses) > 0 {
		return "https://" + addresses[0]
	}
	return ""
}

// store writes the file unless it is up to date. After a failure it deletes the file, which works on a full disk. The
// proxy then denies all sessions instead of accepting revoked ones.
func (s *Syncer) store(table *users.Table) error {
	if table == s.written {
		return nil
	}

	s.written = nil
	s.state.HasUsers = table.HasUsers()
	s.state.Users = usersOf(table)
	data, err := json.Marshal(s.state)
	if err == nil {
		err = writeFile(filepath.Join(s.cfg.Dir, File), data, 0o600)
	}
	if err != nil {
		return errors.Join(err, DeleteSaved(s.cfg.Dir))
	}
	s.written = table
	return nil
}

var writeFile = durable.WriteFile // replaced in tests

func (s *Syncer) listProblems(storeErr error) []string {
	const denied = "routes with login deny all requests: "
	switch {
	case storeErr != nil:
		return []string{fmt.Sprintf(denied+"failed to store the users: %v", storeErr)}
	case !s.state.HasUsers:
		return []string{denied + "the cluster has no users; add one with `muster user add`"}
	case s.state.Key == nil && s.keyErr != nil:
		return []string{fmt.Sprintf(denied+"failed to fetch the key from the leader: %v", s.keyErr)}
	case s.state.Key != nil && s.state.URL == "":
		return []string{denied + "no voter serves its API to other machines; set ingress_login_url"}
	}
	return nil
}
