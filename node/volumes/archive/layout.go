package archive

import (
	"archive/tar"
	"errors"
	"fmt"
	"hash/maphash"
	"math"
	"path"
	"regexp"
	"slices"
	"strings"

	"muster/isolate/lib/nesting"
)

const (
	maxTrackedEntries = 1 << 20 // limits a layout to about 40 MiB
	maxNameLength     = 255
)

// layout tracks the entries of an archive, to find those that a file system would reject.
type layout struct {
	hasDirectory map[string]bool // by the directory of each volume
	seed         maphash.Seed
	entries      map[uint64]entryKind // by the hash of the name
}

type entryKind byte

const (
	missingEntry entryKind = iota
	directoryEntry
	dataEntry // a regular file that is not empty
	otherEntry
)

func newLayout(m Manifest) *layout {
	l := &layout{hasDirectory: map[string]bool{}, seed: maphash.MakeSeed(), entries: map[uint64]entryKind{}}
	for _, v := range m.Volumes {
		l.hasDirectory[v.Directory], l.entries[l.key(v.Directory)] = false, directoryEntry
	}
	return l
}

func (l *layout) key(name string) uint64 { return maphash.String(l.seed, name) }

// mayBe reports whether an earlier entry has one of the kinds, or may have been left out of a full layout.
func (l *layout) mayBe(name string, kinds ...entryKind) bool {
	kind := l.entries[l.key(name)]
	return slices.Contains(kinds, kind) || kind == missingEntry && len(l.entries) >= maxTrackedEntries
}

func checkOwner(h *tar.Header) error {
	if h.Uid < 0 || h.Gid < 0 || int64(h.Uid) >= math.MaxUint32 || int64(h.Gid) >= math.MaxUint32 {
		return fmt.Errorf("%.200q has an invalid owner", h.Name)
	}
	return nil
}

func (l *layout) add(h *tar.Header) error {
	name, link, kind := path.Clean(h.Name), path.Clean(h.Linkname), otherEntry
	volume, inside, _ := strings.Cut(name, "/")
	_, known := l.hasDirectory[volume]
	switch earlier := l.entries[l.key(name)]; {
	case !known:
		return fmt.Errorf("%.200q is outside the volumes of the backup", h.Name)
	case !slices.Contains([]byte{tar.TypeReg, tar.TypeDir, tar.TypeSymlink, tar.TypeFifo, tar.TypeLink}, h.Typeflag):
		return fmt.Errorf("%.200q has the unsupported type %q", h.Name, h.Typeflag)
	case nesting.CheckPath(inside) != nil:
		return fmt.Errorf("%.200q: %w", h.Name, nesting.ErrTooDeep)
	case len(path.Base(inside)) > maxNameLength:
		return fmt.Errorf("%.200q is too long", h.Name)
	case inside != "" && !l.mayBe(path.Dir(name), directoryEntry):
		return fmt.Errorf("%.200q does not follow its directory", h.Name)
	case earlier == directoryEntry && h.Typeflag != tar.TypeDir, earlier == dataEntry && h.Typeflag == tar.TypeReg:
		return fmt.Errorf("%.200q occurs twice in the archive", h.Name)
	case h.Typeflag == tar.TypeLink && !(strings.HasPrefix(link, volume+"/") && l.mayBe(link, dataEntry, otherEntry)):
		return fmt.Errorf("%.200q is a link to %.200q, which is not an earlier file of its volume", h.Name, h.Linkname)
	case h.Typeflag == tar.TypeDir:
		kind, l.hasDirectory[volume] = directoryEntry, true
	case h.Typeflag == tar.TypeReg && h.Size > 0:
		kind = dataEntry
	}
	if len(l.entries) < maxTrackedEntries {
		l.entries[l.key(name)] = kind
	}
	return checkOwner(h)
}

// checkVolumes must follow the last entry.
func (l *layout) checkVolumes(m Manifest) error {
	if len(m.Volumes) == 0 || len(m.Volumes) != len(l.hasDirectory) {
		return errors.New("the manifest has no volumes, or names a directory twice")
	}
	lineage := regexp.MustCompile(`^([0-9a-f]{16})?$`)
	for _, v := range m.Volumes {
		if !l.hasDirectory[v.Directory] {
			return fmt.Errorf("the archive lacks the directory of volume %.100q", v.Path)
		}
		if !lineage.MatchString(v.Lineage) {
			return fmt.Errorf("the backup has the malformed lineage %.40q", v.Lineage)
		}
	}
	return nil
}
