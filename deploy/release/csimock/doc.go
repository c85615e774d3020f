// Command csimock serves the mock CSI driver of Kubernetes's storage tests at CSI_ENDPOINT, for `make test-csi`.
//
// It is a separate module, so that muster does not depend on gRPC or Kubernetes. Update go.sum with `go build -mod=mod`:
// `go mod tidy` cannot resolve Kubernetes's staging modules, which the driver does not use.
package main
