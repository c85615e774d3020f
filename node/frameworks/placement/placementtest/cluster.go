package placementtest

import (
	"time"

	"muster/node/frameworks/definition"
	"muster/node/frameworks/placement"
	"muster/node/netmap/exposed"
	"muster/node/secrets/catalog"
	"muster/offers/extension/tasklabel"
	"muster/offers/mesos"
	"muster/offers/registry"
	"muster/offers/tenant"
)

// Cluster holds the inputs that a test sets. The others are those of placement.EmptyCluster.
type Cluster struct {
	Agents              func() []*registry.Agent
	Unoffered           func() []placement.Machine
	Sites               func() map[string]string
	Unresponsive        func() map[string]bool
	RebootDeadline      func(agent string) time.Time
	OversubscriptionOff func(agent string) bool

	TrustedLabels   func(agent string) map[string]string
	IsConfined      func(peer string) bool
	IsRemoved       func(peer string) bool
	Replacement     func(agent, host string) (string, bool)
	IsTemporaryPool func(name string) bool

	Inventories       func() []placement.Inventory
	AwaitedNodes      func() []string
	ReadmittedWorkers func() map[string]string

	UpgradeFinished func() bool

	LookupPushed   func(image string) placement.PushedImage
	IsPushed       func(image string) bool
	MayHaveExpired func(image string) bool
	ImagePlatforms func(image string) placement.ImagePlatforms

	Tenants         func() tenant.Directory
	Secrets         catalog.Lookup
	CheckRouteValue func(name string, version int, use catalog.RouteUse) error
	HasSecretDir    func() bool

	CheckTask        func(task *mesos.TaskInfo) error
	CheckVolume      func(agent string, v *definition.CSIVolume) string
	MapIsPaused      func() bool
	KubernetesClaims func() exposed.Claims
	DelaysDrain      func(service, agent string) bool
}

// Policy returns a policy with default settings that reads c. Later changes of c take effect immediately.
func Policy(c *Cluster) placement.Policy { return placement.Policy{Cluster: fake{c}} }

// EmptyPolicy returns a policy for a test that sets no input.
func EmptyPolicy() placement.Policy { return placement.Policy{Cluster: empty} }

var empty placement.EmptyCluster

// fake implements placement.Cluster.
type fake struct{ set *Cluster }

func (f fake) Agents() []*registry.Agent {
	if f.set.Agents == nil {
		return empty.Agents()
	}
	return f.set.Agents()
}

func (f fake) Unoffered() []placement.Machine {
	if f.set.Unoffered == nil {
		return empty.Unoffered()
	}
	return f.set.Unoffered()
}

func (f fake) Sites() map[string]string {
	if f.set.Sites == nil {
		return empty.Sites()
	}
	return f.set.Sites()
}

func (f fake) Unresponsive() map[string]bool {
	if f.set.Unresponsive == nil {
		return empty.Unresponsive()
	}
	return f.set.Unresponsive()
}

func (f fake) RebootDeadline(agent string) time.Time {
	if f.set.RebootDeadline == nil {
		return empty.RebootDeadline(agent)
	}
	return f.set.RebootDeadline(agent)
}

func (f fake) OversubscriptionOff(agent string) bool {
	if f.set.OversubscriptionOff == nil {
		return empty.OversubscriptionOff(agent)
	}
	return f.set.OversubscriptionOff(agent)
}

func (f fake) TrustedLabels(agent string) map[string]string {
	if f.set.TrustedLabels == nil {
		return empty.TrustedLabels(agent)
	}
	return f.set.TrustedLabels(agent)
}

func (f fake) IsConfined(peer string) bool {
	if f.set.IsConfined == nil {
		return empty.IsConfined(peer)
	}
	return f.set.IsConfined(peer)
}

func (f fake) IsRemoved(peer string) bool {
	if f.set.IsRemoved == nil {
		return empty.IsRemoved(peer)
	}
	return f.set.IsRemoved(peer)
}

func (f fake) Replacement(agent, host string) (string, bool) {
	if f.set.Replacement == nil {
		return empty.Replacement(agent, host)
	}
	return f.set.Replacement(agent, host)
}

func (f fake) IsTemporaryPool(name string) bool {
	if f.set.IsTemporaryPool == nil {
		return empty.IsTemporaryPool(name)
	}
	return f.set.IsTemporaryPool(name)
}

func (f fake) Inventories() []placement.Inventory {
	if f.set.Inventories == nil {
		return empty.Inventories()
	}
	return f.set.Inventories()
}

func (f fake) AwaitedNodes() []string {
	if f.set.AwaitedNodes == nil {
		return empty.AwaitedNodes()
	}
	return f.set.AwaitedNodes()
}

func (f fake) ReadmittedWorkers() map[string]string {
	if f.set.ReadmittedWorkers == nil {
		return empty.ReadmittedWorkers()
	}
	return f.set.ReadmittedWorkers()
}

func (f fake) UpgradeFinished() bool {
	return f.set.UpgradeFinished == nil || f.set.UpgradeFinished()
}

func (f fake) LookupPushed(image string) placement.PushedImage {
	if f.set.LookupPushed == nil {
		return empty.LookupPushed(image)
	}
	return f.set.LookupPushed(image)
}

func (f fake) IsPushed(image string) bool {
	if f.set.IsPushed == nil {
		return empty.IsPushed(image)
	}
	return f.set.IsPushed(image)
}

func (f fake) MayHaveExpired(image string) bool {
	if f.set.MayHaveExpired == nil {
		return empty.MayHaveExpired(image)
	}
	return f.set.MayHaveExpired(image)
}

func (f fake) ImagePlatforms(a *definition.App, image tasklabel.ImagePin) placement.ImagePlatforms {
	if f.set.ImagePlatforms == nil {
		return empty.ImagePlatforms(a, image)
	}
	return f.set.ImagePlatforms(image.Name)
}

func (f fake) Directory() tenant.Directory {
	if f.set.Tenants == nil {
		return empty.Directory()
	}
	return f.set.Tenants()
}

func (f fake) LookupSecret(kind catalog.Kind, name string) (catalog.Item, bool) {
	if f.set.Secrets == nil {
		return empty.LookupSecret(kind, name)
	}
	return f.set.Secrets(kind, name)
}

func (f fake) CheckRouteValue(name string, version int, use catalog.RouteUse) error {
	if f.set.CheckRouteValue == nil {
		return empty.CheckRouteValue(name, version, use)
	}
	return f.set.CheckRouteValue(name, version, use)
}

func (f fake) HasSecretDir() bool {
	if f.set.HasSecretDir == nil {
		return f.set.Secrets == nil // a test with cluster secrets has no others
	}
	return f.set.HasSecretDir()
}

func (f fake) CheckTask(task *mesos.TaskInfo) error {
	if f.set.CheckTask == nil {
		return empty.CheckTask(task)
	}
	return f.set.CheckTask(task)
}

func (f fake) CheckVolume(agent string, v *definition.CSIVolume) string {
	if f.set.CheckVolume == nil {
		return empty.CheckVolume(agent, v)
	}
	return f.set.CheckVolume(agent, v)
}

func (f fake) MapIsPaused() bool {
	if f.set.MapIsPaused == nil {
		return empty.MapIsPaused()
	}
	return f.set.MapIsPaused()
}

func (f fake) KubernetesClaims() exposed.Claims {
	if f.set.KubernetesClaims == nil {
		return empty.KubernetesClaims()
	}
	return f.set.KubernetesClaims()
}

func (f fake) DelaysDrain(service, agent string) bool {
	if f.set.DelaysDrain == nil {
		return empty.DelaysDrain(service, agent)
	}
	return f.set.DelaysDrain(service, agent)
}
