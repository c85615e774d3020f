package localdata

import (
	"crypto/sha256"
	"fmt"
	"os"
	"path"
	"strconv"
	"strings"

	"muster/node/volumes/merge"
)

// Checkout identifies one local copy of a tree at one time. It has a hash of the machine's name and the path, a space,
// and the latest modification time of a file in Unix nanoseconds.
type Checkout string

// Checkout returns the tree's identity at the time of the scan.
func (t *Tree) Checkout() Checkout {
	var latest int64
	for _, e := range t.entries {
		if e.isEvidence() {
			latest = max(latest, e.info.ModTime().UnixNano())
		}
	}
	return Checkout(fmt.Sprint(t.location(), " ", latest))
}

func (t *Tree) location() string {
	host, _ := os.Hostname() // without it, the path and the modification times still have to match
	return fmt.Sprintf("%.8x", sha256.Sum256([]byte(host+"\x00"+t.Path)))
}

// isEvidence reports whether an entry can show that its directory has not been emptied. Hidden and empty files cannot,
// because they are placeholders, and `rm *` leaves the hidden ones.
func (e entry) isEvidence() bool {
	hidden := strings.HasPrefix(path.Base(e.name), ".")
	return e.info.Mode().IsRegular() && e.info.Size() > 0 && !hidden && e.isTracked()
}

// Deletions returns the changes that delete the missing files, or nil unless all of them were evidently deleted on
// purpose. before is the index that the checkout last has stored, and missing is the result of Advance.
//
// A file counts as deleted if it was in this very checkout, and at least as many old files remain in its directory as
// have disappeared from it. A new clone has only newer files, and an emptied directory has none.
func (t *Tree) Deletions(before Index, missing []string, last Checkout) []merge.Change {
	location, text, _ := strings.Cut(string(last), " ")
	latest, err := strconv.ParseInt(text, 10, 64)
	if err != nil || location != t.location() {
		return nil
	}

	remaining := map[string]int{} // by directory
	for _, e := range t.entries {
		if e.isEvidence() && before[e.name] != "" && e.info.ModTime().UnixNano() <= latest {
			remaining[path.Dir(e.name)]++
		}
	}

	var changes []merge.Change
	for _, name := range missing {
		version, _, _ := strings.Cut(before[name], " ")
		if version == merge.Directory {
			continue
		}
		if remaining[path.Dir(name)] == 0 {
			return nil
		}
		remaining[path.Dir(name)]--
		changes = append(changes, merge.Change{Path: name, From: version, Delete: true})
	}
	return changes
}
