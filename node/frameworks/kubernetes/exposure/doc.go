// Package exposure turns a Kubernetes cluster's Services and Ingresses into virtual IPs, published ports and ingress
// routes. It runs on the leader and carries no traffic.
package exposure
