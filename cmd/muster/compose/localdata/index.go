package localdata

import (
	"bytes"
	"compress/gzip"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"unicode/utf8"

	"muster/node/volumes/merge"
)

// Index holds the version of each entry of a tree, by name. A version is a merge.Digest, a space and the permissions.
type Index map[string]string

const (
	// maxIndexEntries limits an Index, which is stored in the cluster and computed by every `up`.
	maxIndexEntries = 20_000
	maxIndexText    = 16 << 20
)

// ErrTooManyFiles means that a tree cannot have an Index.
var ErrTooManyFiles = fmt.Errorf("it has more than %d files: mount the files that you edit separately", maxIndexEntries)

// isTracked is false for .git and node_modules, which are large and not edited by hand.
func (e entry) isTracked() bool {
	parts := strings.Split(e.name, "/")
	return e.name != "." && !slices.Contains(parts, ".git") && !slices.Contains(parts, "node_modules") &&
		utf8.ValidString(e.name)
}

// Index returns the versions of the tracked entries.
func (t *Tree) Index() (Index, error) {
	tracked := slices.DeleteFunc(slices.Clone(t.entries), func(e entry) bool { return !e.isTracked() })
	if len(tracked) > maxIndexEntries {
		return nil, ErrTooManyFiles
	}
	index := Index{}
	for _, e := range tracked {
		version, err := merge.Digest(os.DirFS(filepath.Dir(e.local)), filepath.Base(e.local), e.info)
		if err != nil {
			return nil, fmt.Errorf("read %s: %w", e.local, err)
		}
		if index[e.name] = version; e.info.Mode().IsRegular() {
			index[e.name] += fmt.Sprintf(" %o", e.info.Mode().Perm())
		}
	}
	return index, nil
}

// missingMark follows the version of an entry that the cluster has, but the last client did not.
const missingMark = " missing"

// Advance returns the edits that lead from an earlier index to this one. It also returns the entries that have gone
// missing, and adds them to the index, because another checkout may still have them.
func (x Index) Advance(before Index) (changes []merge.Change, missing []string) {
	for _, name := range slices.Sorted(maps.Keys(x)) {
		if x[name] != strings.TrimSuffix(before[name], missingMark) {
			from, _, _ := strings.Cut(before[name], " ")
			to, _, _ := strings.Cut(x[name], " ")
			changes = append(changes, merge.Change{Path: name, From: from, To: to})
		}
	}
	for _, name := range slices.Sorted(maps.Keys(before)) {
		if x[name] == "" {
			if x[name] = strings.TrimSuffix(before[name], missingMark) + missingMark; x[name] != before[name] {
				missing = append(missing, name)
			}
		}
	}
	return changes, missing
}

// Encode returns the stored form of the index.
func (x Index) Encode() ([]byte, error) {
	var data bytes.Buffer
	w := gzip.NewWriter(&data)
	err := errors.Join(json.NewEncoder(w).Encode(x), w.Close())
	return data.Bytes(), err
}

// DecodeIndex parses the result of Encode. Nil is the empty index.
func DecodeIndex(data []byte) (x Index, err error) {
	if data == nil {
		return nil, nil
	}
	r, err := gzip.NewReader(bytes.NewReader(data))
	if err == nil {
		err = json.NewDecoder(io.LimitReader(r, maxIndexText)).Decode(&x)
	}
	return x, err
}
