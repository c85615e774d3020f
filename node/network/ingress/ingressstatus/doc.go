// Package ingressstatus describes a node's ingress. It does not depend on Linux, so that the CLI can use it.
package ingressstatus
