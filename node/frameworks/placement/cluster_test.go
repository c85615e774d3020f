package placement

import (
	"strings"

	"muster/node/netmap/exposed"
	"muster/offers/registry"
	"muster/offers/tenant"
)

// testCluster stands in for placementtest.Cluster, which imports this package.
type testCluster struct {
	EmptyCluster
	agents    []*registry.Agent
	confined  string // a peer ID
	pushed    string // part of the names of the pushed images
	directory tenant.Directory
	claims    exposed.Claims
	upgrading bool
}

func (c testCluster) Agents() []*registry.Agent   { return c.agents }
func (c testCluster) IsConfined(peer string) bool { return c.confined != "" && peer == c.confined }
func (c testCluster) IsPushed(image string) bool {
	return c.pushed != "" && strings.Contains(image, c.pushed)
}
func (c testCluster) Directory() tenant.Directory      { return c.directory }
func (c testCluster) KubernetesClaims() exposed.Claims { return c.claims }
func (c testCluster) UpgradeFinished() bool            { return !c.upgrading }

var emptyPolicy = Policy{Cluster: EmptyCluster{}}

func policyWithGroups(directory tenant.Directory) Policy {
	return Policy{Cluster: testCluster{directory: directory}}
}
