package placement

import (
	"time"

	"muster/node/frameworks/definition"
	"muster/node/netmap/exposed"
	"muster/node/secrets/catalog"
	"muster/offers/extension/tasklabel"
	"muster/offers/mesos"
	"muster/offers/registry"
	"muster/offers/tenant"
)

// EmptyCluster is a Cluster without nodes, groups or images. Its upgrade is finished, and all secrets
// are in secret_dir. It lets a recovery load a scheduler's records while there is no leader.
type EmptyCluster struct{}

func (EmptyCluster) Agents() []*registry.Agent       { return nil }
func (EmptyCluster) Unoffered() []Machine            { return nil }
func (EmptyCluster) Sites() map[string]string        { return nil }
func (EmptyCluster) Unresponsive() map[string]bool   { return nil }
func (EmptyCluster) RebootDeadline(string) time.Time { return time.Time{} }
func (EmptyCluster) OversubscriptionOff(string) bool { return false }

func (EmptyCluster) TrustedLabels(string) map[string]string    { return nil }
func (EmptyCluster) IsConfined(string) bool                    { return false }
func (EmptyCluster) IsRemoved(string) bool                     { return false }
func (EmptyCluster) Replacement(string, string) (string, bool) { return "", false }
func (EmptyCluster) IsTemporaryPool(string) bool               { return false }

func (EmptyCluster) Inventories() []Inventory             { return nil }
func (EmptyCluster) AwaitedNodes() []string               { return nil }
func (EmptyCluster) ReadmittedWorkers() map[string]string { return nil }

func (EmptyCluster) UpgradeFinished() bool { return true }

func (EmptyCluster) LookupPushed(string) PushedImage { return PushedImage{} }
func (EmptyCluster) IsPushed(string) bool            { return false }
func (EmptyCluster) MayHaveExpired(string) bool      { return false }
func (EmptyCluster) ImagePlatforms(*definition.App, tasklabel.ImagePin) ImagePlatforms {
	return ImagePlatforms{}
}

func (EmptyCluster) Directory() tenant.Directory { return tenant.Directory{} }
func (EmptyCluster) LookupSecret(catalog.Kind, string) (catalog.Item, bool) {
	return catalog.Item{}, false
}
func (EmptyCluster) CheckRouteValue(string, int, catalog.RouteUse) error { return nil }
func (EmptyCluster) HasSecretDir() bool                                  { return true }

func (EmptyCluster) CheckTask(*mesos.TaskInfo) error                  { return nil }
func (EmptyCluster) CheckVolume(string, *definition.CSIVolume) string { return "" }
func (EmptyCluster) MapIsPaused() bool                                { return false }
func (EmptyCluster) KubernetesClaims() exposed.Claims                 { return nil }
func (EmptyCluster) DelaysDrain(string, string) bool                  { return false }
