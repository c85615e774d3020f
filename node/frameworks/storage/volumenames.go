package storage

import (
	"errors"
	"regexp"
	"slices"
	"strings"

	"muster/node/frameworks/definition"
)

// groupVolumeIDs matches the results of GroupVolumeID in a text.
var groupVolumeIDs = regexp.MustCompile(`(/[a-z0-9.-]+)*/@[\w@%+~.-]*[\w~-]`)

// PlainNames replaces the IDs of group volumes in a message with their paths, which users know from
// `muster volume list`. It keeps an ID if commands would resolve the path to something else, such as a service.
func (cat *Catalog) PlainNames(text string) string {
	return groupVolumeIDs.ReplaceAllStringFunc(text, func(id string) string {
		if name := GroupVolumePath(id); name != "" && cat.VolumeID(name) == id {
			return name
		}
		return id
	})
}

// TrackedVolumeNames returns the results of PlainNames for the tracked group volumes.
func (cat *Catalog) TrackedVolumeNames() map[string]bool {
	names := map[string]bool{}
	for id := range cat.volumeIndex.tracked {
		names[cat.PlainNames(id)] = true
	}
	return names
}

// WithPlainNames applies PlainNames to the scheduler's rejections. It returns other errors, and nil, unchanged.
func (cat *Catalog) WithPlainNames(err error) error {
	if e, ok := errors.AsType[*definition.StateError](err); ok && groupVolumeIDs.MatchString(e.Message) {
		e.Message = cat.PlainNames(e.Message)
	}
	fields, _ := errors.AsType[definition.Errors](err)
	for _, f := range fields {
		for n, text := range f.Errors {
			if plain := cat.PlainNames(text); plain != text { // the others may be shared
				f.Errors[n] = plain
			}
		}
	}
	return err
}

// JoinVolumeNames lists several volumes as the subject of a sentence. The instances of a service have one name, which
// appears once.
func JoinVolumeNames(names []string) string {
	names = slices.Compact(slices.Sorted(slices.Values(names)))
	if len(names) == 1 {
		return "the instances of " + names[0]
	}
	return strings.Join(names, " and ")
}
