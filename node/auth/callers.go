package auth

import (
	"errors"
	"fmt"
	"net/http"
	"strings"
)

// ErrUnauthenticated means that a request has missing or wrong credentials.
var ErrUnauthenticated = errors.New("Authentication is required: send a principal and its secret as HTTP Basic credentials") //lint:ignore ST1005 it is all that the client reads

// Callers authenticates API requests by HTTP Basic credentials or bearer tokens.
type Callers struct {
	Secrets *Basic
	Tokens  *Tokens // nil if tokens are not accepted
}

// Authenticate returns the principal of a request. Errors wrap ErrUnauthenticated or ErrToken and are safe to show to
// the client.
func (c *Callers) Authenticate(r *http.Request) (principal string, err error) {
	if token, sent := Bearer(r); sent && c.Tokens != nil {
		claims, err := c.Tokens.Read(token)
		switch {
		case err != nil:
			return "", err
		case claims.Container != "":
			return "", fmt.Errorf("%w: an executor's token is valid only for its own agent", ErrToken)
		case claims.Subject == "":
			return "", fmt.Errorf("%w: its 'sub' claim does not name a principal", ErrToken)
		}
		return claims.Subject, nil
	}
	principal, ok := c.Secrets.Authenticate(r)
	if !ok {
		return "", ErrUnauthenticated
	}
	return principal, nil
}

// Bearer returns the bearer token of a request.
func Bearer(r *http.Request) (token string, sent bool) {
	scheme, token, _ := strings.Cut(r.Header.Get("Authorization"), " ")
	if !strings.EqualFold(scheme, "Bearer") {
		return "", false
	}
	return strings.TrimSpace(token), true
}
