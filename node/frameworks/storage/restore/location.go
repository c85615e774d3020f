package restore

import (
	"cmp"
	"strings"

	"muster/node/frameworks/definition"
	"muster/node/volumes/backups"
)

// This file finds the settings with which an archive is opened.

// ResolveLocation applies the service's defaults to the location of backups and its secret, and validates them.
func ResolveLocation(a *definition.App, field, location, secret string) (string, string, error) {
	if a.Backup == nil && location == "" {
		return "", "", invalid(field, "%s has no backup field, so give a file or s3://BUCKET/PREFIX", a.ID)
	}
	if a.Backup != nil {
		if location = cmp.Or(location, a.Backup.To); strings.HasPrefix(location, definition.S3Scheme) {
			secret = cmp.Or(secret, a.Backup.Secret)
		}
	}
	switch err, isS3 := definition.CheckBackupLocation(location), strings.HasPrefix(location, definition.S3Scheme); {
	case err != nil:
		return "", "", invalid(field, "%.100q %v", location, err)
	case isS3 && secret == "":
		return "", "", invalid("/secret", "%s needs credentials: name their secret with --secret", location)
	case !isS3 && secret != "":
		return "", "", invalid("/secret", "got %.100q, but only S3 needs credentials", secret)
	}
	return location, secret, nil
}

// IsOwnBackup reports whether a request selects one of a service's backups in its backup.to. service may be nil.
func IsOwnBackup(service *definition.App, location, secret string) bool {
	if service == nil || service.Backup == nil || secret != "" {
		return false
	}
	name, inPlace := strings.CutPrefix(location, strings.TrimSuffix(service.Backup.To, "/")+"/")
	_, own := backups.Parse(service.ID, name)
	return (inPlace && own) || location == ""
}

// ArchiveOwner returns the definition whose settings open a location for a service or a group volume. That is another
// volume of its writer if the location is one of that volume's backups, and the user may read those.
func ArchiveOwner(c Definitions, authorize Authorizer, id, location string) *definition.App {
	for _, other := range c.WriterVolumeIDs(id) {
		if location != "" && IsOwnBackup(c.App(other), location, "") && authorize("read", other) == nil {
			return c.App(other)
		}
	}
	return definitionOf(c, id)
}

// KeySecretOf returns the secret with the key of a service's backups, or "".
func KeySecretOf(a *definition.App) string { return cmp.Or(a.Backup, &definition.Backup{}).KeySecret }

// keyOwnerOf returns the definition whose key applies to an archive of some volumes. It is the first that has one, so
// that naming another volume does not expose its data.
func keyOwnerOf(c Definitions, ids []string) *definition.App {
	for _, id := range ids {
		if a := c.App(id); a != nil && KeySecretOf(a) != "" {
			return a
		}
	}
	return definitionOf(c, ids[0])
}

func joinLocation(directory, file string) string {
	return strings.TrimSuffix(directory, "/") + "/" + file
}
