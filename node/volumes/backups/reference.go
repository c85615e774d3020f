package backups

import (
	"path"
	"slices"
	"strings"
)

// An archive with several parts is named after the first. Each other part has a reference: a small file whose name
// joins that of the part's backup with that of the archive. A listing therefore shows the backups of every volume.

const (
	referenceInfix  = ".in."
	referenceSuffix = ".ref"
	extension       = ".tar.zst"
)

// File returns the name of the archive that holds the backup.
func (b Backup) File() string {
	if b.Archive != "" {
		return b.Archive
	}
	return b.Name()
}

// Reference returns the name of the reference of a backup that has an Archive.
func (b Backup) Reference() string {
	return strings.TrimSuffix(b.Name(), extension) + referenceInfix + strings.TrimSuffix(b.Archive, extension) +
		referenceSuffix
}

// CanReference reports whether the reference of a part to an archive fits into a file name, whatever their lineages.
func CanReference(part, first Backup) bool {
	const maxLength = 255 - 40 // a temporary file has a longer name
	for _, b := range []*Backup{&part, &first} {
		b.Lineage = strings.Repeat("0", originDigits+branchDigits)
		b.Manual = true
	}
	part.Archive = first.Name()
	return len(part.Reference()) <= maxLength
}

// ParseReference is the inverse of Reference. The archive must be of the same group and instant.
func ParseReference(service, name string) (Backup, bool) {
	name, isReference := strings.CutSuffix(name, referenceSuffix)
	for at := 0; isReference && at < len(name); at++ { // the names of services and hosts may contain the infix
		archive, found := strings.CutPrefix(name[at:], referenceInfix)
		if !found {
			continue
		}
		b, ok := Parse(service, name[:at]+extension)
		b.Archive = archive + extension
		if ok && IsName(b.Archive) && strings.HasPrefix(archive, GroupPrefix(service)) &&
			strings.Contains(archive, b.Time.Format(timeLayout)) {
			return b, true
		}
	}
	return Backup{}, false
}

// IsReference reports whether a file name ends like that of a reference.
func IsReference(name string) bool { return strings.HasSuffix(name, referenceSuffix) }

// IsReferenced reports whether one of the files is a reference to an archive.
func IsReferenced(archive string, names []string) bool {
	suffix := referenceInfix + strings.TrimSuffix(archive, extension) + referenceSuffix
	return slices.ContainsFunc(names, func(name string) bool { return strings.HasSuffix(name, suffix) })
}

// GroupPrefix returns the text with which the names of all backups in a service's group begin.
func GroupPrefix(service string) string {
	group, _ := path.Split(strings.TrimPrefix(service, "/"))
	return strings.ReplaceAll(group, "/", "_")
}
