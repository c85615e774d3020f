// Package network tests names, virtual IPs, the ingress and offline sites, end to end.
package network
