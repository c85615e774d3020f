package node

import (
	"muster/node/fleet/interlock"
	"muster/node/fleet/upgrade"
	"muster/node/users/userapi"
)

// assembleUpgrades creates the leader's and this node's part of an upgrade.
func (n *Node) assembleUpgrades() error {
	cluster := upgrade.Mesh{Terms: n.terms, Directory: n.mesh.Directory(), Quorum: n.quorum.Status}
	n.upgrades = upgrade.NewCoordinator(n.terms, cluster, n.images.Catalog, n.forwarder, n.log)
	n.upgrades.Interlock, n.settings.Interlock = interlock.NewPair(n.upgrades.IsRestartingVoter, n.settings.IsRestartingVoter)
	n.upgrades.RejectAnonymous = userapi.RejectAnonymous(n.auth, userapi.RootTokenFile(n.cfg))
	n.installer = upgrade.NewInstaller(upgrade.InstallerConfig{
		Self: string(n.mesh.ID()), OptOut: n.cfg.NoUpgrades, Daemon: n.machine.Trial, Verify: n.mesh.VerifyRelease,
		Open: n.images.OpenRelease, Log: n.log,
	})
	return nil
}
