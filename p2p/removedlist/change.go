package removedlist

import (
	"bytes"
	"slices"
)

// Change turns an earlier list into a later one.
type Change struct {
	Suffix string `json:"suffix"` // the end of the later list, after the last ID of the earlier one
	Size   int    `json:"size"`   // of the later list, in bytes
}

// Last returns the last ID of a list, with its quotes. It returns "" if the list is empty.
func Last(list []byte) string {
	elements, isArray := bytes.CutSuffix(list, []byte("]"))
	if !isArray {
		return ""
	}
	return string(elements[bytes.LastIndexAny(elements, "[,")+1:])
}

// Since returns the change to list from an earlier list that ends with last. If list lacks that ID, the change holds
// all of list.
func Since(list []byte, last string) Change {
	start := 0
	if at := bytes.LastIndex(list, []byte(last)); last != "" && at >= 0 {
		start = at + len(last)
	}
	return Change{Suffix: string(list[start:]), Size: len(list)}
}

// Apply returns the later list. The caller must verify its digest, because the result is wrong if the two lists differ
// before the last ID of the earlier one.
func (c Change) Apply(earlier []byte) []byte {
	joined := slices.Concat(bytes.TrimSuffix(earlier, []byte("]")), []byte(c.Suffix))
	if c.Size <= 0 || c.Size > len(joined) {
		return nil
	}
	later := joined[len(joined)-c.Size:]
	later[0] = '[' // replaces a comma if the oldest IDs were dropped
	return later
}
