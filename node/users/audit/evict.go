package audit

import (
	"bytes"
	"encoding/json"
	"slices"
)

// userOf returns the user of a stored record. It avoids decoding, because each batch examines the whole log.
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

// keysByUser holds keys that sort by age.
type keysByUser map[string][]string

func (k keysByUser) add(user, key string) { k[user] = append(k[user], key) }

// evict removes and returns the oldest keys of the users that have the most, until both limits are met.
func (k keysByUser) evict(share, total int) (evicted []string) {
	count := 0
	for _, keys := range k {
		slices.Sort(keys)
		count += len(keys)
	}
	for ; ; count-- {
		var largest string
		var most []string
		for user, keys := range k {
			if len(keys) > len(most) || len(keys) > 0 && len(keys) == len(most) && keys[0] < most[0] {
				largest, most = user, keys
			}
		}
		if len(most) <= share && count <= total {
			return evicted
		}
		evicted, k[largest] = append(evicted, most[0]), most[1:]
	}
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
