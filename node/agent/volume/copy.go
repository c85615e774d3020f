package volume

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"time"

	"golang.org/x/sys/unix"
)

// Copy is the state of a volume that is part of a standby copy. It is an extended attribute of the data directory, so
// it stays with the data. It has no meaning once the volume's generation is above 0. See node/volumes/DESIGN.md.
type Copy struct {
	First      Location  `json:"first"`                // the instance's first volume, which has the journal
	Pass       string    `json:"pass,omitempty"`       // ID of the last complete pass; "" while filling in place
	Time       time.Time `json:"time,omitzero"`        // of that pass
	Generation uint64    `json:"generation,omitempty"` // of its source
	Cost       int64     `json:"cost,omitempty"`       // see mirror.Replica
	Digest     uint64    `json:"digest,omitempty"`     // of the metadata; see mirror.Digests
	Content    uint64    `json:"content,omitempty"`    // see mirror.Digests
	Verified   time.Time `json:"verified,omitzero"`    // when all content was last checked against the source's hashes
	Damage     string    `json:"damage,omitempty"`     // the files that have failed a check since that pass, if known
	Pending    string    `json:"pending,omitempty"`    // ID of a pass that may be partly applied
	Offset     int64     `json:"offset,omitempty"`     // the applied part of its journal, in bytes; last volume only
}

// Complete reports whether the volume has exactly the data of one pass.
func (c Copy) Complete() bool { return c.Pass != "" && c.Pending == "" }

// ErrIncomplete means that a standby copy must not be used.
var ErrIncomplete = errors.New("the standby copy has no complete pass")

// copyAttributes are in order of preference, like markerAttributes.
var copyAttributes = []string{"trusted.copy.muster.volume", "user.copy.muster.volume"}

// ReadCopy returns the zero Copy if a directory has never been a standby copy.
func ReadCopy(dir string) (c Copy, _ error) {
	var value [4096]byte
	for _, name := range copyAttributes {
		switch n, err := unix.Getxattr(dir, name, value[:]); {
		case err == nil && (json.Unmarshal(value[:n], &c) != nil || c.First.ID == ""):
			return Copy{}, fmt.Errorf("%w: its state is damaged", ErrIncomplete)
		case err == nil:
			return c, nil
		case !errors.Is(err, unix.ENODATA) && !errors.Is(err, unix.ENOTSUP):
			return c, &fs.PathError{Op: "getxattr", Path: dir, Err: err}
		}
	}
	return c, nil
}

// WriteCopy replaces the state of an open directory, atomically and durably.
func WriteCopy(dir *os.File, c Copy) error {
	value, err := json.Marshal(c)
	if err != nil {
		return err
	}
	for _, name := range copyAttributes {
		if err = unix.Fsetxattr(int(dir.Fd()), name, value, 0); err == nil {
			return dir.Sync()
		} else if !errors.Is(err, fs.ErrPermission) && !errors.Is(err, unix.ENOTSUP) {
			break
		}
	}
	return fmt.Errorf("store the state of the standby copy in an extended attribute of %s: %w", dir.Name(), err)
}

// clearCopy removes the state that an earlier volume has left on a MOUNT disk.
func clearCopy(dir string) error {
	for _, name := range slices.Concat(copyAttributes, extractingAttributes) {
		if _, err := unix.Getxattr(dir, name, nil); err != nil {
			continue
		}
		if err := unix.Removexattr(dir, name); err != nil {
			return &fs.PathError{Op: "removexattr", Path: dir, Err: err}
		}
	}
	return nil
}

// CheckComplete returns ErrIncomplete if the data directory of a volume with the given generation holds only a part of
// a pass or of a restore. It accepts a blank volume: see IsBlank.
func CheckComplete(dir string, generation uint64) error {
	if generation > 0 {
		return nil
	}
	if isExtracting(dir) {
		return ErrExtracting
	}
	c, err := ReadCopy(dir)
	if err == nil && c.First.ID != "" && !c.Complete() {
		return ErrIncomplete
	}
	return err
}

func (s *Store) checkComplete(v Volume) error {
	return named("volume "+v.ID(), CheckComplete(v.DataDir(), s.recordedHistory(v).Generation))
}

func (s *Store) detachCopy(v Volume, destroy bool) (release func()) {
	if v.History = s.recordedHistory(v); s.DetachCopy == nil || v.History.Generation > 0 && !destroy {
		return func() {}
	}
	return s.DetachCopy(v, destroy)
}
