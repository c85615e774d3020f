// Package apitls provides TLS for both HTTP APIs, which serve TLS and plain HTTP on the same port. Unless the operator
// supplies a certificate, the leader issues one to each member, because only the leader is guaranteed to have the CA
// key.
package apitls
