package marathon

import (
	"cmp"
	"net/http"

	"muster/node/frameworks/definition"
	"muster/node/frameworks/storage/restore"
	"muster/node/volumes/encryption"
	"muster/offers/tenant"
)

// backupKeys returns the keys in the named secret, or else in the owner's backup.keySecret. A user in a group may use
// a key from outside the group only as the service's own, and not for a foreign archive, which may be another group's.
func (a *API) backupKeys(r *http.Request, owner *definition.App, named string, foreign bool) (keys encryption.Keys, err error) {
	secret := cmp.Or(named, restore.KeySecretOf(owner))
	if secret == "" {
		return keys, nil
	}
	if g := a.grant(r); g.Group != "" && (named != "" || foreign) && !tenant.ContainsName(g.Group, secret) {
		return keys, refuse(http.StatusForbidden, "You are limited to group %s, so name a key of that group "+
			"with --key-secret", g.Group)
	}
	if keys, err = a.info.Volumes.Keys(secret, owner.ID, owner.Role); err != nil {
		return keys, invalid("/keySecret", "%v", err)
	}
	return keys, nil
}
