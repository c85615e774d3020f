package audit

import (
	"bytes"
	"encoding/json"
	"slices"
)

// userOf returns the user of a stored record. It avoids decoding, because a new leader examines the whole log.
func userOf(value []byte) string {
	_, user, _ := bytes.Cut(value, []byte(`"user":"`))
	user, _, _ = bytes.Cut(user, []byte(`"`))
	if bytes.ContainsRune(user, '\\') {
		if r := new(Record); json.Unmarshal(value, r) == nil {
			return r.User
		}
	}
	return string(user)
}

// selectDrop returns the index of the record that a full queue drops. It belongs to the user with the most records, and
// is that user's oldest failed request if there is one.
func selectDrop(records []Record) int {
	counts, largest := map[string]int{}, ""
	for _, r := range records {
		if counts[r.User]++; counts[r.User] > counts[largest] {
			largest = r.User
		}
	}
	if at := slices.IndexFunc(records, func(r Record) bool { return r.User == largest && r.Failed() }); at >= 0 {
		return at
	}
	return slices.IndexFunc(records, func(r Record) bool { return r.User == largest })
}
