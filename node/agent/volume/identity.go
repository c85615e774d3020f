package volume

import (
	"crypto/rand"
	"errors"
	"io/fs"

	"golang.org/x/sys/unix"

	"muster/isolate/lib/durable"
)

// markerAttributes are the extended attributes that can hold a volume's marker, in order of preference. The first
// attribute is preferred because tasks can neither read nor change it. However, setting it requires CAP_SYS_ADMIN and a
// local file system.
var markerAttributes = []string{"trusted.muster.volume", "user.muster.volume"}

// identity distinguishes a volume's directory from any other directory that later appears at the same path. It contains
// no device number, because device numbers change between boots.
type identity struct {
	// Marker is a random value that is also stored in an extended attribute of the directory.
	Marker string `json:"marker,omitempty"`
	// Fingerprint identifies the directory instead of Marker if no extended attribute can be set.
	Fingerprint fingerprint `json:"fingerprint,omitzero"`
}

type fingerprint struct {
	FileSystem uint32 `json:"file_system"`     // f_type of statfs(2)
	Inode      uint64 `json:"inode,omitempty"` // 0 if the file system has no stable inode numbers
	// Creation time in Unix nanoseconds; 0 if the file system does not report it.
	Created int64 `json:"created,omitempty"`
}

// stamp gives a directory a new identity and syncs it to disk.
func stamp(dir string) (identity, error) {
	marker := rand.Text()
	if writeMarker(dir, marker) {
		return identity{Marker: marker}, durable.SyncDir(dir)
	}
	f, err := fingerprintOf(dir)
	return identity{Fingerprint: f}, err
}

// writeMarker reports whether it has stored a marker. It does not sync the directory.
func writeMarker(dir, marker string) bool {
	for _, name := range markerAttributes {
		// If setting the attribute fails for any reason (unsupported, not permitted, read-only, full), try the next
		// alternative.
		if unix.Setxattr(dir, name, []byte(marker), 0) == nil {
			return true
		}
	}
	return false
}

// matches reports whether dir has this identity.
func (id identity) matches(dir string) (bool, error) {
	if id.Marker != "" {
		marker, err := readMarker(dir)
		return marker == id.Marker, err
	}
	f, err := fingerprintOf(dir)
	return f == id.Fingerprint, err
}

// readMarker returns the marker of dir, or "" if it has none.
func readMarker(dir string) (string, error) {
	var value [64]byte
	for _, name := range markerAttributes {
		n, err := unix.Getxattr(dir, name, value[:])
		switch {
		case err == nil:
			return string(value[:n]), nil
		case !errors.Is(err, unix.ENODATA) && !errors.Is(err, unix.ENOTSUP) && !errors.Is(err, unix.ERANGE):
			return "", &fs.PathError{Op: "getxattr", Path: dir, Err: err}
		}
	}
	return "", nil
}

func fingerprintOf(dir string) (fingerprint, error) {
	var system unix.Statfs_t
	if err := unix.Statfs(dir, &system); err != nil {
		return fingerprint{}, &fs.PathError{Op: "statfs", Path: dir, Err: err}
	}
	f := fingerprint{FileSystem: uint32(system.Type)}
	switch f.FileSystem {
	case unix.FUSE_SUPER_MAGIC, unix.MSDOS_SUPER_MAGIC, unix.EXFAT_SUPER_MAGIC:
		return f, nil // FUSE, FAT and exFAT may assign new inode numbers at each mount
	}
	var stat unix.Statx_t
	if err := unix.Statx(unix.AT_FDCWD, dir, 0, unix.STATX_INO|unix.STATX_BTIME, &stat); err != nil {
		return fingerprint{}, &fs.PathError{Op: "statx", Path: dir, Err: err}
	}
	f.Inode = stat.Ino
	if stat.Mask&unix.STATX_BTIME != 0 {
		f.Created = stat.Btime.Sec*1e9 + int64(stat.Btime.Nsec)
	}
	return f, nil
}
