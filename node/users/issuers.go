package users

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"time"

	"muster/node/feature"
	"muster/offers/acl"
	"muster/offers/registry"
)

// issuedStore records the issuers of credentials that are stored elsewhere, or not at all.
const issuedStore = "issued-credentials"

// Anonymous is the issuer in a cluster that requires no credentials. No user can have this name.
const Anonymous = "muster:anonymous"

// Caller is the sender of a request.
type Caller struct {
	Name    string // "" if only the node that forwarded the request knows the principal
	TokenID string // "" unless the caller has sent a user's API token
}

// checkIssuer rejects a request that was authorized just before its caller was removed or demoted.
func (a all) checkIssuer(c Caller) error {
	if c.TokenID != "" && a[c.Name].Role != acl.Admin {
		return forbidden("user %q is no longer an admin", c.Name)
	}
	return nil
}

// IssueRequest describes a join token or a kubeconfig that is about to be created.
type IssueRequest struct {
	Kind       CredentialKind
	ID         string
	TTLSeconds float64       // 0 for the default
	DefaultTTL time.Duration // 0 for no expiry
	// Create creates the credential with the lifetime that the TokenPolicy allows.
	Create func(ttlSeconds float64) error
}

// IssueFunc calls Store.Issue for the caller of a request.
type IssueFunc func(*http.Request, IssueRequest) error

// Issue creates a credential and records its issuer. After an error, the credential must not be revealed. Users cannot
// change during the call, so the removal of the caller cannot miss the credential.
func (s *Store) Issue(ctx context.Context, c Caller, r IssueRequest) error {
	return s.table.Update(ctx, func(tx *feature.Tx[User]) error {
		u, _, err := tx.Get(c.Name)
		if err != nil {
			return err
		}
		if err := (all{c.Name: u}).checkIssuer(c); err != nil {
			return err
		}
		seconds, err := s.lifetime(r.TTLSeconds, r.DefaultTTL.Seconds())
		if err != nil {
			return err
		}
		if err := r.Create(seconds); err != nil {
			return err
		}
		record, key := Credential{Kind: r.Kind, ID: r.ID, Issuer: c.Name}, r.ID
		if r.Kind == Kubeconfig {
			key, record.Expires = r.ID+"/"+c.Name, time.Now().UTC().Add(duration(seconds))
		}
		return s.recordIssued(ctx, key, record)
	})
}

// recordIssued also deletes obsolete records. One record stands for all of an issuer's kubeconfigs for a cluster.
func (s *Store) recordIssued(ctx context.Context, key string, record Credential) error {
	needed := map[string]bool{}
	s.terms.Current().Read(func(state *registry.State) {
		for _, t := range state.Tokens() {
			needed[t.GetId()] = true
		}
		for _, m := range state.Members() {
			needed[m.GetTokenId()] = true
		}
	})
	return s.issued.Update(ctx, func(tx *feature.Tx[Credential]) error {
		records, err := tx.List()
		for key, c := range records {
			if !needed[key] && c.Expires.Before(time.Now()) {
				tx.Delete(key)
			}
		}
		if !record.Expires.Before(records[key].Expires) {
			tx.Put(key, record)
		}
		return err
	})
}

// JoinTokenIssuer returns the issuer of a join token, or "" if it is unknown.
func (s *Store) JoinTokenIssuer(id string) (string, error) {
	c, _, err := s.issued.Get(id)
	return c.Issuer, err
}

// listIssuers returns the set of users who have issued a credential that is still valid.
func (s *Store) listIssuers() (map[string]bool, error) {
	credentials, err := s.Credentials()
	issuers := map[string]bool{}
	for _, c := range credentials {
		issuers[c.Issuer] = true
	}
	return issuers, err
}

func (s *Store) revokeJoinTokens(ctx context.Context, issuers ...string) error {
	list, err := s.Credentials()
	for _, c := range list {
		if c.Kind != JoinToken || !slices.Contains(issuers, c.Issuer) {
			continue
		}
		op := &registry.Op{Op: &registry.Op_RevokeToken{RevokeToken: &registry.RevokeToken{Id: &c.ID}}}
		if err := s.terms.Current().Commit(ctx, op); err != nil && !errors.Is(err, registry.ErrUnknown) { // used up
			return fmt.Errorf("revoke join token %s: %w", c.ID, err)
		}
	}
	return err
}

// RootIssuedOp returns the operation that records root as the issuer of a new cluster's join token.
func RootIssuedOp(id string) *registry.Op {
	value := fmt.Appendf(nil, `{"kind":%q,"id":%q,"issuer":%q}`, JoinToken, id, acl.Root)
	return registry.UpdateEntriesOp(&registry.Entry{Store: new(issuedStore), Key: &id, Value: value})
}
