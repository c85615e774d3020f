// Package singleconn passes an existing connection to an http.Server, which serves only listeners.
package singleconn
