package lineage

import (
	"crypto/rand"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"

	"muster/isolate/lib/durable"
)

// Record is the identity and history of a volume.
type Record struct {
	ID string `json:"id"`
	// Lineage is shared by all volumes and backups whose data descends from the same empty volume.
	Lineage string `json:"lineage"`
	// Generation is 0 until a task has used the volume. See package offers/extension/generation.
	Generation uint64 `json:"generation"`
}

const lineageDigits = 16

// New returns the record of an empty volume, which starts a lineage.
func New(id string) Record { return Record{ID: id, Lineage: lineageFrom("1", rand.Text())} }

// Inferred returns the record of a volume that has data, but no record. The result depends only on the ID,
// so it is stable even while a full disk keeps it from being stored. Only such lineages begin with "0".
func Inferred(id string) Record { return Record{ID: id, Lineage: lineageFrom("0", id), Generation: 1} }

func lineageFrom(prefix, seed string) string {
	sum := sha256.Sum256([]byte(seed))
	return (prefix + hex.EncodeToString(sum[:]))[:lineageDigits]
}

// CheckLineage returns an error unless lineage is well-formed, and therefore safe in a file name.
func CheckLineage(lineage string) error {
	if len(lineage) != lineageDigits || strings.Trim(lineage, "0123456789abcdef") != "" {
		return fmt.Errorf("lineage %q does not consist of %d hexadecimal digits", lineage, lineageDigits)
	}
	return nil
}

// attributes can hold the record, in order of preference. Tasks cannot access the first, but it needs CAP_SYS_ADMIN and
// a local file system. Moves and backups skip attributes that end in ".muster.volume".
var attributes = []string{"trusted.history.muster.volume", "user.history.muster.volume"}

// ErrNoRecord means that a directory has no valid record.
var ErrNoRecord = errors.New("the volume has no recorded history")

// Read returns the record of a directory.
func Read(dir string) (Record, error) {
	var value [4096]byte
	for _, name := range attributes {
		n, err := unix.Getxattr(dir, name, value[:])
		switch {
		case err == nil:
			return decode(string(value[:n]))
		case !errors.Is(err, unix.ENODATA) && !errors.Is(err, unix.ENOTSUP) && !errors.Is(err, unix.ERANGE):
			return Record{}, &fs.PathError{Op: "getxattr", Path: dir, Err: err}
		}
	}
	return Record{}, ErrNoRecord
}

// Write durably replaces the record of a directory. The error is errors.ErrUnsupported if the directory cannot have
// extended attributes.
func Write(dir string, r Record) error {
	if err := CheckLineage(r.Lineage); err != nil {
		return err
	}
	for _, name := range attributes {
		err := unix.Setxattr(dir, name, []byte(encode(r)), 0)
		switch {
		case err == nil:
			return durable.SyncDir(dir)
		case !errors.Is(err, fs.ErrPermission) && !errors.Is(err, unix.ENOTSUP):
			return &fs.PathError{Op: "setxattr", Path: dir, Err: err}
		}
	}
	return &fs.PathError{Op: "setxattr", Path: dir, Err: errors.ErrUnsupported}
}

// encode pads the generation, so that a record can be replaced without allocating disk space.
func encode(r Record) string { return fmt.Sprintf("%020d %s %s", r.Generation, r.Lineage, r.ID) }

func decode(text string) (Record, error) {
	fields := strings.SplitN(text, " ", 3)
	generation, err := strconv.ParseUint(fields[0], 10, 63)
	if err != nil || len(fields) < 3 || CheckLineage(fields[1]) != nil {
		return Record{}, fmt.Errorf("%w: %q is malformed", ErrNoRecord, text)
	}
	return Record{ID: fields[2], Lineage: fields[1], Generation: generation}, nil
}
