// Package sso logs users and CI jobs in through OpenID Connect providers. It owns the providers and their rules. A login
// results in an ordinary API token, so no other request depends on this package or on a provider.
package sso
