package restore

import (
	"cmp"
	"fmt"

	"muster/node/frameworks/definition"
	"muster/node/frameworks/storage"
	"muster/node/volumes/backups"
)

// Definitions looks up services and group volumes by ID.
type Definitions interface {
	App(id string) *definition.App // nil if there is none
	PlainNames(text string) string
	WriterVolumeIDs(id string) []string
}

// Selector resolves the names, indexes and hosts in a request.
type Selector interface {
	VolumeID(name string) string
	IndexOf(service string, index *int) (int, error)
	IndexOnHost(id, host string) (*int, error)
}

// Catalog knows which volumes a restore has to replace together.
type Catalog interface {
	Definitions
	Selector
	Affected
	BackupQuery(service string, index int) backups.Query
	RestoreSet(service string, index *int) ([]storage.RestorePart, error)
	RestoreTargets(id string, index *int) ([]storage.RestorePart, error)
	RestoreOmission(r storage.MoveRequest) (storage.Omission, error)
}

// Affected finds the volumes that a move may replace.
type Affected interface {
	AffectedVolumes(r storage.MoveRequest) ([]storage.VolumeSet, error)
}

// An Authorizer returns an error unless the user may use the volumes of a service, or a group volume. The verb describes
// the request in that error.
type Authorizer func(verb, id string) error

// Access checks the permissions and the secrets of the user who has requested a restore.
type Access interface {
	// MayUse is an Authorizer.
	MayUse(verb, id string) error
	// MayRead checks that the user may name a location and its secret for the backups of owner.
	MayRead(owner *definition.App, location, secret string) error
	// MayDecrypt checks the key in a named secret, or else that of owner. A foreign archive is none of owner's backups.
	MayDecrypt(owner *definition.App, keySecret string, foreign bool) error
	// CheckCredentials checks that a service with a role can use a secret for a location.
	CheckCredentials(location, secret, service, role string) error
	// CheckKey checks that a service with a role can use the key in a secret, which may be "".
	CheckKey(keySecret, service, role string) error
}

// SelectIndex applies the field host of a request.
func SelectIndex(c Selector, id string, index *int, host string) (*int, error) {
	if host == "" {
		return index, nil
	}
	if index != nil {
		return nil, invalid("/host", "got both host and index: give only one")
	}
	return c.IndexOnHost(id, host)
}

// definitionOf returns a placeholder if the backups or copies have outlived their service.
func definitionOf(c Definitions, id string) *definition.App {
	return cmp.Or(c.App(id), &definition.App{ID: id})
}

// invalid returns a validation error for one field.
func invalid(path, format string, args ...any) error {
	return definition.Errors{{Path: path, Errors: []string{fmt.Sprintf(format, args...)}}}
}
