// Package kubeapitest provides an in-memory Kubernetes API server for tests. It uses no sockets, so it works in any
// network namespace and under testing/synctest.
package kubeapitest
