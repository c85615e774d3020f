package migrate

import (
	"encoding/json"
	"errors"
	"fmt"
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

// MarkNewMember gives a node that is about to become a member all current defaults, however old its cluster is.
func MarkNewMember(node config.Config) error { return durable.WriteFile(pinnedFile(node), nil, 0o600) }

// pinClosedPorts saves the node's old defaults where the current ones would open a port. They become ordinary saved
// settings, which a profile, the configuration file or a flag overrides. A profile would arrive after the node listens.
func pinClosedPorts(node config.Config) (bool, error) {
	if !identity.HasMembership(node.IdentityDir()) {
		return false, nil
	}
	if _, err := os.Stat(pinnedFile(node)); !errors.Is(err, fs.ErrNotExist) {
		return false, err
	}
	edition, err := editionOfNode(node)
	if err != nil || edition >= edition070 {
		return false, err
	}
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
	return true, durable.WriteFile(pinnedFile(node), nil, 0o600)
}

// editionOfNode returns the edition that a node has run with. Adopted defaults have reached it like a profile.
func editionOfNode(node config.Config) (int, error) {
	edition, err := identity.LoadEdition(node.IdentityDir())
	if err != nil {
		return 0, err
	}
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
	file := node.SavedSettingsFile()
	text, err := os.ReadFile(file)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	var saved map[string]string
	if err == nil {
		if err := json.Unmarshal(text, &saved); err != nil {
			return fmt.Errorf("%s: %w: correct or delete the file", file, err)
		}
	}
	for key, value := range saved {
		if value != "" || values[key] == "" { // an empty value selects the default
			values[key] = value
		}
	}

	text, err = json.Marshal(values)
	if err != nil {
		return err
	}
	return durable.WriteWithCopy(file, append(text, '\n'), 0o600)
}
