// Package tenancy maintains the Kubernetes objects that put namespaces under the rules of muster's groups: admission
// policies, Pod Security labels, network policies and LimitRanges. It runs on the leader. See DESIGN.md.
package tenancy
