package backups

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"
)

// Backup describes a stored backup. Its name has the form SERVICE-INDEX-TIME[-LINEAGE][_NODE_][-manual].tar.zst.
type Backup struct {
	Service string    `json:"serviceId"`
	Index   int       `json:"index"`
	Time    time.Time `json:"time"`              // the name has only whole seconds
	Lineage string    `json:"lineage,omitempty"` // "" in a backup from before lineages
	Node    string    `json:"node,omitempty"`    // the instance's host name, if the service is global
	Manual  bool      `json:"manual,omitempty"`

	Verified bool `json:"verified"` // the backup was read back after it was written
	// Archive is the name of the file that holds the backup, if that is named after another volume of its writer.
	Archive string `json:"archive,omitempty"`
}

// ChecksumSuffix ends the name of the file that marks a backup as verified. It has the format of sha256sum.
const ChecksumSuffix = ".sha256"

const timeLayout = "20060102T150405Z"

// Prefix returns the text with which the names of a service's backups begin.
func Prefix(service string) string {
	return strings.ReplaceAll(strings.Trim(service, "/"), "/", "_") + "-"
}

// Name returns the backup's file name.
func (b Backup) Name() string {
	name := fmt.Sprintf("%s%d-%s", Prefix(b.Service), b.Index, b.Time.UTC().Format(timeLayout))
	if b.Lineage != "" {
		name += "-" + b.Lineage
	}
	if b.Node != "" {
		name += "_" + SafeHost(b.Node) + "_"
	}
	if b.Manual {
		name += "-manual"
	}
	return name + extension
}

// SafeHost replaces the characters of a host name that some file systems do not allow, as in an IPv6 address.
func SafeHost(host string) string {
	return strings.Map(func(r rune) rune {
		if r == '.' || '0' <= r && r <= '9' || 'a' <= r && r <= 'z' || 'A' <= r && r <= 'Z' {
			return r
		}
		return '-'
	}, host)
}

var afterPrefix = regexp.MustCompile(`^(\d+)-(\d{8}T\d{6}Z)(?:-([0-9a-f]{16}))?(?:_(.+)_)?(-manual)?\.tar\.zst$`)

// Parse is the inverse of Name. It returns false unless the name is that of a backup of the service.
func Parse(service, name string) (Backup, bool) {
	parts := afterPrefix.FindStringSubmatch(strings.TrimPrefix(name, Prefix(service)))
	if parts == nil {
		return Backup{}, false
	}
	index, indexErr := strconv.Atoi(parts[1])
	taken, timeErr := time.Parse(timeLayout, parts[2])
	b := Backup{Service: service, Index: index, Time: taken, Lineage: parts[3], Node: parts[4], Manual: parts[5] != ""}
	return b, indexErr == nil && timeErr == nil && b.Name() == name
}

var anyName = regexp.MustCompile(`^[^/]+-\d+-\d{8}T\d{6}Z[^/]*\.tar\.zst$`)

// IsName reports whether a text has the form of the name of any service's backup.
func IsName(text string) bool { return anyName.MatchString(text) }

// IsArchive reports whether a location names one archive, and not a directory of backups.
func IsArchive(location string) bool { return strings.HasSuffix(location, extension) }

// ForService returns a service's backups among the files of a directory, oldest first.
func ForService(service string, names []string) (all []Backup) {
	names = slices.Sorted(slices.Values(names))
	for _, name := range names {
		b, ok := Parse(service, name)
		if !ok {
			b, ok = ParseReference(service, name)
		}
		if !ok {
			continue
		}
		if _, exists := slices.BinarySearch(names, b.File()); exists {
			_, b.Verified = slices.BinarySearch(names, b.File()+ChecksumSuffix)
			all = append(all, b)
		}
	}
	slices.SortFunc(all, Compare)
	return all
}

// Compare orders backups by time, oldest first.
func Compare(a, b Backup) int {
	return cmp.Or(a.Time.Compare(b.Time), strings.Compare(a.Name(), b.Name()))
}
