// Package sitehealth lets virtual IPs and names follow health checks at a site that has no leader.
//
// The site's nodes announce the readiness of their own instances on a GossipSub topic, and each node corrects its copy
// of the network map. Nothing is sent while the site has a leader.
package sitehealth
