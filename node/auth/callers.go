package auth

import (
	"errors"
	"fmt"
	"net/http"
	"strings"
)

// ErrNobody: a request has no credentials, or wrong ones.
var ErrNobody = errors.New("Authentication is required: send a principal and its secret as HTTP Basic credentials") //lint:ignore ST1005 it is all that the client reads

// Callers are those who may call: principals with their secrets, and who has a token.
type Callers struct {
	Secrets *Basic
	Tokens  *Tokens // nil: tokens do not count
}

// Authenticate returns the principal that a request comes from. The error, ErrNobody or ErrToken, is for the client.
func (c *Callers) Authenticate(r *http.Request) (principal string, err error) {
	if token, sent := Bearer(r); sent && c.Tokens != nil {
		claims, err := c.Tokens.Read(token)
		switch {
		case err != nil:
			return "", err
		case claims.Container != "":
			return "", fmt.Errorf("%w: it is an executor's, which may ask its own agent alone", ErrToken)
		case claims.Subject == "":
			return "", fmt.Errorf("%w: it names no principal by its claim 'sub'", ErrToken)
		}
		return claims.Subject, nil
	}
	principal, ok := c.Secrets.Authenticate(r)
	if !ok {
		return "", ErrNobody
	}
	return principal, nil
}

// Bearer returns the token that a request came with.
func Bearer(r *http.Request) (token string, sent bool) {
	scheme, token, _ := strings.Cut(r.Header.Get("Authorization"), " ")
	if !strings.EqualFold(scheme, "Bearer") {
		return "", false
	}
	return strings.TrimSpace(token), true
}
