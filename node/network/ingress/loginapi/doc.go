// Package loginapi runs on the leader. It issues the tickets with which users sign in to routes that have the field
// login, and gives ingress nodes the public key that verifies them. It stores nothing.
package loginapi
