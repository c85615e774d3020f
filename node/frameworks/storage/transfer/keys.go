package transfer

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"muster/node/frameworks/definition"
	"muster/node/frameworks/storage"
	"muster/node/volumes/encryption"
)

// Keys returns the age keys in a secret that a service may use. secret may be empty.
func (w *Worker) Keys(secret, service, role string) (keys encryption.Keys, err error) {
	if secret == "" {
		return keys, nil
	}
	text, err := w.cfg.Secret(secret, service, role)
	if err == nil {
		keys, err = encryption.ParseKeys(text)
	}
	if err != nil {
		return keys, fmt.Errorf("the backup key %.100q: %w", secret, err)
	}
	return keys, nil
}

// definition returns a service's backup field, or the zero value.
func (w *Worker) definition(ctx context.Context, service string) (definition.Backup, error) {
	var b definition.Backup
	if err := w.cfg.Do(ctx, func(c Catalog, _ time.Time) error {
		if a := c.App(service); a != nil {
			b = *cmp.Or(a.Backup, &definition.Backup{})
		}
		return nil
	}); err != nil {
		return definition.Backup{}, err // the function may still be writing to b
	}
	return b, nil
}

// CheckKeys returns why the keys of services would fail their next backup or restore, by service ID.
func (w *Worker) CheckKeys(all []storage.BackupStatus) map[string]string {
	failures, read := map[string]string{}, map[string]encryption.Keys{}
	for _, b := range all {
		secret := b.Backup.KeySecret
		if secret+b.Recipient == "" || failures[b.Service] != "" {
			continue
		}
		var err error
		if _, cached := read[b.Service]; !cached {
			read[b.Service], err = w.Keys(secret, b.Service, b.Role)
		}
		switch keys := read[b.Service]; {
		case err != nil:
			failures[b.Service] = err.Error()
		case secret == "":
			failures[b.Service] = "its last backup is encrypted, but it no longer has backup.keySecret"
		case b.Recipient != "" && !slices.Contains(keys.Recipients, b.Recipient):
			failures[b.Service] = fmt.Sprintf("the secret %q lacks the key of the last backup, %.62s", secret, b.Recipient)
		case b.Backup.OnLoss == definition.RestoreOnLoss && len(keys.Identities) < len(keys.Recipients):
			failures[b.Service] = fmt.Sprintf("the secret %q has a public key, but onLoss needs the private one", secret)
		}
	}
	return failures
}
