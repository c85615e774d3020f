// Package routesecret parses the secrets that routes of the ingress name: TLS certificates and password files. Its
// errors never quote a key or a password hash.
package routesecret
