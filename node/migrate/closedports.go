package migrate

import (
	"cmp"
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	"muster/isolate/lib/durable"
	"muster/node/config"
	"muster/node/fleet/nodesettings"
	"muster/node/fleet/profile"
	"muster/node/fleet/trial"
	"muster/node/users"
	"muster/offers/registry"
	"muster/p2p/identity"
)

// pinnedFile exists if a node needs no further pins: it has received them, or has never run an earlier release.
func pinnedFile(node config.Config) string {
	return filepath.Join(node.IdentityDir(), "defaults-migrated")
}

// MarkNewMember gives a node that is about to become a member all current defaults, however old its cluster is. It
// ignores a member that joins again.
func MarkNewMember(node config.Config) error {
	if identity.HasMembership(node.IdentityDir()) {
		return nil
	}
	return durable.WriteFile(pinnedFile(node), nil, 0o600)
}

// pinClosedPorts saves the node's old defaults where the current ones would open a port. They become ordinary saved
// settings, which a profile, the configuration file or a flag overrides. A profile would arrive after the node listens.
func pinClosedPorts(node config.Config) (bool, error) {
	if !identity.HasMembership(node.IdentityDir()) {
		return false, nil
	}
	if _, err := os.Stat(pinnedFile(node)); !errors.Is(err, fs.ErrNotExist) {
		return false, err
	}
	created, err := identity.LoadEdition(node.IdentityDir())
	if err != nil || created >= edition070 {
		return false, err
	}
	adopted, err := adoptedEdition(node)
	if err != nil {
		return false, err
	}
	edition := max(created, adopted)
	member, err := identity.LoadCertificate(node.IdentityDir())
	if err != nil {
		return false, err
	}
	secured := member.Secured || users.IsMarkedSecured(node.UsersFile())
	opensAPI := secured && registry.MayVote(member.Role)

	pins := map[string]string{}
	for key, setting := range changedSettings {
		if edition < setting.edition && setting.closed != "" && (key != "api" || opensAPI) {
			pins[key] = setting.closed
		}
	}
	if err := addSavedSettings(node, pins); err != nil {
		return false, err
	}
	// This is needed even without pins, because the adopted defaults disappear with the node's next change of settings.
	return true, durable.WriteFile(pinnedFile(node), nil, 0o600)
}

// adoptedEdition returns the edition whose defaults have reached a node like a profile, or 0.
func adoptedEdition(node config.Config) (edition int, _ error) {
	encoded, err := trial.ReadSettings(node.Dir)
	if err != nil {
		return 0, err
	}
	stored, err := nodesettings.DecodeStored(encoded)
	if err != nil {
		return 0, err
	}
	for key, value := range stored.Values {
		if value.Profile == profile.Defaults {
			edition = max(edition, changedSettings[key].edition)
		}
	}
	return edition, nil
}

// addSavedSettings saves those of the values for which the node has none yet.
func addSavedSettings(node config.Config, values map[string]string) error {
	if len(values) == 0 {
		return nil
	}
	saved, err := node.ReadSavedSettings()
	if err != nil {
		return err
	}
	for key, value := range values {
		saved[key] = cmp.Or(saved[key], value) // an empty value would select the default
	}
	return node.WriteSavedSettings(saved)
}
