package auth

import (
	"bytes"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"slices"
	"time"

	"github.com/golang-jwt/jwt/v5"
)

// ErrToken is wrapped by errors about a caller's token.
var ErrToken = errors.New("the token is not accepted")

// Tokens creates and verifies JSON Web Tokens with a shared key, as Mesos agents do. Mesos:
// 3rdparty/libprocess/src/jwt.cpp.
type Tokens struct {
	key      []byte
	keys     jwt.VerificationKeySet
	parser   *jwt.Parser
	audience string
}

// Claims identify the bearer of a token, which is a principal or an executor.
type Claims struct {
	jwt.RegisteredClaims
	Framework string `json:"fid,omitempty"`
	Executor  string `json:"eid,omitempty"`
	Container string `json:"cid,omitempty"`

	hasAudience bool // the token has an "aud" claim, possibly an empty one
}

// UnmarshalJSON matches claim names exactly (RFC 7519, 7.3); encoding/json alone would read SUB as sub.
func (c *Claims) UnmarshalJSON(data []byte) error {
	var raw map[string]json.RawMessage
	if err := json.Unmarshal(data, &raw); err != nil {
		return err
	}
	for name, field := range map[string]any{
		"sub": &c.Subject, "aud": &c.Audience, "exp": &c.ExpiresAt, "nbf": &c.NotBefore,
		"fid": &c.Framework, "eid": &c.Executor, "cid": &c.Container,
	} {
		if value, present := raw[name]; present {
			if err := json.Unmarshal(value, field); err != nil {
				return fmt.Errorf("claim %s: %w", name, err)
			}
		}
	}
	_, c.hasAudience = raw["aud"]
	return nil
}

// clockSkew is how far the token issuer's clock may be ahead of this node's clock. The allowance does not apply to a
// token's expiry time.
const clockSkew = time.Minute

// minKey is the minimum key length for HS256, in bytes (RFC 7518, 3.2). An executor could recover a shorter key from
// its own token by brute force.
const minKey = 32

// TokensFromFile reads the signing key, which is the whole file. Tokens signed with the key minus its final newline are
// accepted too. If a token has an "aud" claim, the claim must include audience.
func TokensFromFile(name, audience string) (*Tokens, error) {
	key, err := os.ReadFile(name)
	if err != nil {
		return nil, err
	}
	bare := bytes.TrimRight(key, "\r\n")
	if len(bare) < minKey {
		return nil, fmt.Errorf("%s: the key must have at least %d bytes, but has %d: generate one with `openssl rand -hex 32`", name, minKey, len(bare))
	}
	return &Tokens{
		key: key, keys: jwt.VerificationKeySet{Keys: []jwt.VerificationKey{key, bare}},
		parser:   jwt.NewParser(jwt.WithValidMethods([]string{jwt.SigningMethodHS256.Alg()}), jwt.WithLeeway(clockSkew)),
		audience: audience,
	}, nil
}

// Fingerprint identifies the key without revealing it.
func (t *Tokens) Fingerprint() string {
	sum := sha256.Sum256(append([]byte("muster: JWT key fingerprint "), bytes.TrimRight(t.key, "\r\n")...))
	return fmt.Sprintf("%x", sum[:6])
}

// Issue returns the token of an executor.
// Mesos: src/slave/slave.cpp, Slave::launchExecutor.
func (t *Tokens) Issue(framework, executor, container string) (string, error) {
	token := jwt.NewWithClaims(jwt.SigningMethodHS256, Claims{Framework: framework, Executor: executor, Container: container})
	return token.SignedString(t.key)
}

// Read verifies a token and returns its claims. The token must be signed with the shared key, be currently valid, and
// have this cluster as its audience, if it names one.
func (t *Tokens) Read(token string) (Claims, error) {
	var c Claims
	_, err := t.parser.ParseWithClaims(token, &c, func(token *jwt.Token) (any, error) {
		if token.Header["crit"] != nil {
			return nil, errors.New("its 'crit' header requires unsupported extensions")
		}
		return t.keys, nil
	})
	switch {
	case err != nil:
	// Check the expiry again, because the parser also applies its leeway to the exp claim.
	case c.ExpiresAt != nil && !time.Now().Before(c.ExpiresAt.Time):
		err = jwt.ErrTokenExpired
	case c.hasAudience && !slices.Contains(c.Audience, t.audience): // RFC 7519, 4.1.3
		err = fmt.Errorf("its claim 'aud' is %.64q and does not include %q (jwt_audience)", c.Audience, t.audience)
	}
	if err != nil {
		return Claims{}, fmt.Errorf("%w: %w", ErrToken, reason(err, c))
	}
	return c, nil
}

// reason converts a token error into a short message that the caller can act on.
func reason(err error, c Claims) error {
	switch {
	case errors.Is(err, jwt.ErrTokenExpired):
		return fmt.Errorf("it expired at %s", c.ExpiresAt.UTC().Format(time.RFC3339))
	case errors.Is(err, jwt.ErrTokenNotValidYet):
		return errors.New("it is not valid yet: check its 'nbf' claim and this node's clock")
	case errors.Is(err, jwt.ErrTokenMalformed):
		return errors.New("it is not a JSON Web Token")
	case errors.Is(err, jwt.ErrTokenSignatureInvalid):
		return errors.New("it is not signed with HS256 and the key in jwt_secret_key")
	}
	return err
}

// ExecutorOf returns the executor that a token identifies. ok is false unless it is a valid executor token.
func (t *Tokens) ExecutorOf(token string) (framework, executor, container string, ok bool) {
	c, err := t.Read(token)
	return c.Framework, c.Executor, c.Container, err == nil && c.Container != ""
}
