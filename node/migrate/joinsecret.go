package migrate

import (
	"encoding/json"
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	"muster/isolate/lib/durable"
	"muster/node/config"
	"muster/p2p/identity"
)

// The first releases stored the cluster's join secret in every node's membership, so any node could admit others.
const joinSecretField = "secret"

func membershipFile(node config.Config) string {
	return filepath.Join(node.IdentityDir(), "membership.json")
}

// readMembership returns no fields if the node is no member.
func readMembership(node config.Config) (fields map[string]json.RawMessage, _ error) {
	text, err := os.ReadFile(membershipFile(node))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	err = json.Unmarshal(text, &fields)
	return fields, err
}

// deleteJoinSecret may fail, because nothing reads the secret.
func deleteJoinSecret(node config.Config) (bool, error) {
	fields, err := readMembership(node)
	if err != nil || fields[joinSecretField] == nil {
		return false, err
	}
	delete(fields, joinSecretField)
	text, err := json.Marshal(fields)
	if err != nil {
		return false, err
	}
	return true, durable.WriteFile(membershipFile(node), text, 0o600)
}

// SaveDevToken writes a join token to file if the first node of `muster dev` still has the join secret. Call it before
// that node's daemon starts, which deletes the secret.
func SaveDevToken(first config.Config, file string) error {
	fields, err := readMembership(first)
	if err != nil || fields[joinSecretField] == nil {
		return err
	}
	var secret []byte
	if err := json.Unmarshal(fields[joinSecretField], &secret); err != nil || len(secret) == 0 {
		return err
	}
	id, err := identity.Load(first.IdentityDir())
	if err != nil {
		return err
	}
	return durable.WriteFile(file, []byte(id.Token(secret, first.MeshAddresses()).String()), 0o600)
}
