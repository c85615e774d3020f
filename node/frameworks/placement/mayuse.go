package placement

import (
	"slices"
	"strings"

	"muster/node/frameworks/definition"
	"muster/node/secrets/catalog"
)

// MayUse reports whether a definition, which may be nil, names a secret or config, or may select it by node labels. It
// looks up no item, so the schedulers can skip the workloads that a change of one item cannot affect.
func MayUse(a *definition.App, item *catalog.Item) bool {
	if a == nil {
		return false
	}
	for _, s := range entriesOf(a, item.Kind) {
		if namesItem(s.Source, item) || a.IsPerNode(s) {
			return true
		}
	}
	return BackupUses(a.Backup, item) || slices.ContainsFunc(a.Expose, func(e definition.Expose) bool {
		return namesItem(e.CertificateSecret, item) || namesItem(e.PasswordSecret, item)
	})
}

// BackupUses is MayUse for backup settings, which may be nil.
func BackupUses(b *definition.Backup, item *catalog.Item) bool {
	return b != nil && (namesItem(b.Secret, item) || namesItem(b.KeySecret, item))
}

func namesItem(source string, item *catalog.Item) bool {
	return strings.TrimPrefix(source, "/") == strings.TrimPrefix(item.Name, "/")
}
