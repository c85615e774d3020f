package marathon

import (
	"cmp"
	"net/http"
	"strings"

	"muster/node/frameworks/definition"
	"muster/node/volumes/backups"
	"muster/node/volumes/encryption"
	"muster/offers/tenant"
)

// backupKeys returns the keys in the named secret, or else in the owner's backup.keySecret. A user in a group may use
// a key from outside the group only as the service's own, and not for a foreign archive, which may be another group's.
func (a *API) backupKeys(r *http.Request, owner *definition.App, named string, foreign bool) (keys encryption.Keys, err error) {
	secret := cmp.Or(named, cmp.Or(owner.Backup, &definition.Backup{}).KeySecret)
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

// isOwnBackup reports whether a request selects one of a service's backups in its backup.to. service may be nil.
func isOwnBackup(service *definition.App, location, secret string) bool {
	if service == nil || service.Backup == nil || secret != "" {
		return false
	}
	name, inPlace := strings.CutPrefix(location, strings.TrimSuffix(service.Backup.To, "/")+"/")
	_, own := backups.Parse(service.ID, name)
	return inPlace && own || location == ""
}

// checkRestoreKey rejects a restore whose key is unusable before it reserves any volumes.
func (a *API) checkRestoreKey(r *http.Request, owner *definition.App, body MoveRequest) error {
	_, err := a.backupKeys(r, owner, body.KeySecret, body.Upload != "" || !isOwnBackup(owner, body.From, body.Secret))
	return err
}
