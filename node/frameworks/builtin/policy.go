package builtin

import (
	"slices"
	"time"

	csiprotocol "muster/isolate/volume/csi/protocol"
	"muster/node/config"
	"muster/node/feature"
	"muster/node/frameworks/definition"
	"muster/node/frameworks/placement"
	"muster/node/netmap/exposed"
	"muster/node/replacement"
	"muster/node/secrets/catalog"
	"muster/offers/extension/tasklabel"
	"muster/offers/mesos"
	"muster/offers/protocol"
	"muster/offers/registry"
	"muster/offers/tenant"
)

// policy adds the state of the cluster to Config.Policy.
func (b *Schedulers) policy() placement.Policy {
	p := b.cfg.Policy
	p.Cluster = liveCluster{b}
	p.Ledger = b.Groups.Ledger()
	p.GroupVolumes = &b.groupVolumes
	p.MinReadyTime = b.cfg.Settings.MinReadyTime

	p.ReplaceLostVolumes = b.cfg.Settings.LostVolumes == config.ReplaceLostVolumes
	if p.HomeRegion == "" {
		b.cfg.Terms.Read(func(s *registry.State) { p.HomeRegion = s.Cluster().GetHomeRegion() })
	}
	return p
}

// liveCluster implements placement.Cluster with the state of this node.
type liveCluster struct{ b *Schedulers }

func (c liveCluster) UpgradeFinished() bool { return c.b.cfg.Quorum.UpgradeFinished() }

// placement.Nodes

func (c liveCluster) Agents() []*registry.Agent     { return c.b.storedAgents() }
func (c liveCluster) Unresponsive() map[string]bool { return c.b.unresponsiveAgents() }

func (c liveCluster) Unoffered() (out []placement.Machine) {
	v := c.b.cfg.Views.Latest()
	if v == nil {
		return nil
	}
	for _, a := range v.Agents() {
		m := c.b.withHistories(placement.MachineOf(a.GetAgentInfo(), a.GetTotalResources()...))
		taken := slices.Concat(a.GetAllocatedResources(), a.GetOfferedResources())
		m = m.WithFaults(a.GetWithheld())
		out = append(out, m.WithUsage(taken, !a.GetActive() || a.GetDeactivated()))
	}
	return out
}

func (c liveCluster) Sites() map[string]string {
	sites := map[string]string{}
	if m, _ := c.b.cfg.Network.Map(); m != nil {
		for _, n := range m.Nodes {
			sites[n.Agent] = n.Site
		}
	}
	return sites
}

func (c liveCluster) RebootDeadline(agent string) time.Time {
	stored, _ := c.b.reboots.Load(string(c.b.peerOfAgent(agent)))
	deadline, _ := stored.(time.Time)
	return deadline
}

func (c liveCluster) OversubscriptionOff(agent string) bool {
	return c.b.registrations.modeOf(string(c.b.peerOfAgent(agent))) == protocol.Oversubscribed_OFF
}

// placement.Members

func (c liveCluster) IsConfined(peer string) bool      { return c.b.cfg.Peers.IsConfined(peer) }
func (c liveCluster) IsTemporaryPool(name string) bool { return c.b.isTemporaryPool(name) }

func (c liveCluster) TrustedLabels(agent string) (labels map[string]string) {
	c.b.cfg.Terms.Read(func(s *registry.State) {
		labels = s.Member(s.Agent(agent).GetPeerId()).GetAssignment().GetLabels()
	})
	return labels
}

func (c liveCluster) IsRemoved(peer string) (removed bool) {
	c.b.cfg.Terms.Read(func(s *registry.State) { removed = s.MemberRemoved(peer) })
	return removed
}

func (c liveCluster) Replacement(agent, host string) (successor string, declared bool) {
	c.b.cfg.Terms.Read(func(s *registry.State) { successor, declared = replacement.Find(s, agent, host) })
	return successor, declared
}

// placement.Recovery

func (c liveCluster) Inventories() []placement.Inventory { return c.b.registrations.listInventories() }
func (c liveCluster) AwaitedNodes() []string             { return c.b.cfg.AwaitedNodes() }

func (c liveCluster) ReadmittedWorkers() (names map[string]string) {
	c.b.cfg.Terms.Read(func(s *registry.State) { names = placement.FindReadmittedWorkers(s) })
	return names
}

// placement.Images

func (c liveCluster) LookupPushed(image string) placement.PushedImage {
	img := c.b.cfg.Images.LookupPushed(image)
	if img == nil {
		return placement.PushedImage{}
	}
	return placement.PushedImage{Digest: img.Digest(), ShortName: img.ShortName}
}

func (c liveCluster) IsPushed(image string) bool       { return c.b.cfg.Images.Has(image) }
func (c liveCluster) MayHaveExpired(image string) bool { return c.b.cfg.Images.MayHaveExpired(image) }

func (c liveCluster) ImagePlatforms(a *definition.App, image tasklabel.ImagePin) placement.ImagePlatforms {
	return c.b.imagePlatforms(a, image)
}

// placement.Groups

func (c liveCluster) Directory() tenant.Directory { return c.b.Groups.Directory() }
func (c liveCluster) HasSecretDir() bool          { return c.b.cfg.Secrets.HasSecretDir() }

func (c liveCluster) LookupSecret(kind catalog.Kind, name string) (catalog.Item, bool) {
	return c.b.cfg.Secrets.Lookup(kind, name)
}

func (c liveCluster) CheckRouteValue(name string, version int, use catalog.RouteUse) error {
	return c.b.cfg.Secrets.CheckForRoute(name, version, use)
}

// placement.Subsystems

func (c liveCluster) CheckTask(task *mesos.TaskInfo) error { return c.b.cfg.CheckTask(task) }
func (c liveCluster) MapIsPaused() bool                    { return c.b.cfg.MapIsPaused() }
func (c liveCluster) KubernetesClaims() exposed.Claims     { return c.b.kubernetesClaims() }

func (c liveCluster) DelaysDrain(service, agent string) bool {
	return c.b.Kubernetes.DelaysDrain(service, agent)
}

func (c liveCluster) CheckVolume(agent string, v *definition.CSIVolume) string {
	volumes := c.b.cfg.CSI.Catalog()
	if volumes == nil {
		return feature.ErrNotLeading.Error()
	}
	return volumes.UnavailableReason(agent, csiprotocol.ClaimRequest{
		Plugin: v.PluginName, Volume: v.Name, ReadOnly: v.ReadOnly, Capability: csiprotocol.Capability{
			AccessMode: csiprotocol.AccessMode(v.Capability.AccessMode), Block: v.Capability.AccessType == "block",
		},
	})
}
