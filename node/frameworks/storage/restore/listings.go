package restore

import (
	"muster/node/frameworks/definition"
	"muster/node/volumes/backups"
)

// Directory is a place with the backups of a service or a group volume.
type Directory struct {
	Service  string
	Location string // "" for its backup.to
	Secret   string
}

// Archive is a backup whose manifest the caller has to read, with the user's permissions.
type Archive struct {
	Location string // "" for the upload
	Secret   string
	Owner    *definition.App // its settings open the location
	KeyOwner *definition.App // its key applies, unless the request names one
	Foreign  bool            // the archive is none of Owner's own backups
}

// Manifest describes an Archive, and how the caller has opened it.
type Manifest struct {
	Parts     []backups.Part
	Location  string // with the owner's defaults; "" for the upload
	Secret    string
	KeySecret string // "" if the archive is not encrypted
}

// Need is something that the caller has to fetch and add to its Listings. Exactly one field is set.
type Need struct {
	Directory *Directory
	Archive   *Archive
}

// Listings holds what the caller has fetched for one request. The zero value is empty.
type Listings struct {
	directories map[Directory][]backups.Backup
	manifests   map[string]Manifest // by Archive.Location
}

// AddDirectory records the backups in a directory, oldest first.
func (l *Listings) AddDirectory(d Directory, all []backups.Backup) {
	if l.directories == nil {
		l.directories = map[Directory][]backups.Backup{}
	}
	l.directories[d] = all
}

// AddManifest records the manifest of an archive.
func (l *Listings) AddManifest(a Archive, m Manifest) {
	if l.manifests == nil {
		l.manifests = map[string]Manifest{}
	}
	l.manifests[a.Location] = m
}

// notFetchedError stops planning. Plan returns it as a Need.
type notFetchedError struct{ Need }

func (*notFetchedError) Error() string { return "a listing or a manifest has not been fetched" }

func (l Listings) directory(d Directory) ([]backups.Backup, error) {
	all, fetched := l.directories[d]
	if !fetched {
		return nil, &notFetchedError{Need{Directory: &d}}
	}
	return all, nil
}

func (l Listings) manifest(a Archive) (Manifest, error) {
	m, fetched := l.manifests[a.Location]
	if !fetched {
		return m, &notFetchedError{Need{Archive: &a}}
	}
	return m, nil
}
