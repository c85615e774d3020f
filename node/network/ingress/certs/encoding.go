package certs

import (
	"encoding/json"
	"maps"
	"slices"
)

// maxRepeatedBytes limits the repetitions of certificates in an encoded Bundle. Thousands of hosts may share one
// secret. Nodes of 0.7.0 ignore SameAs, and their Kubernetes Secrets are repeated only a few times.
const maxRepeatedBytes = 2 << 20

// bundleFields is a Bundle without its methods.
type bundleFields Bundle

// encodedBundle is the JSON form of a Bundle.
type encodedBundle struct {
	bundleFields
	SameAs map[string]string `json:"same_as,omitempty"` // for an entry that is omitted from PEM, one with its value
}

// MarshalJSON implements json.Marshaler. Equal bundles have the same encoding.
func (b Bundle) MarshalJSON() ([]byte, error) {
	e := encodedBundle{bundleFields: bundleFields(b), SameAs: map[string]string{}}
	e.PEM = map[string]string{}
	firstKey, repeated := map[string]string{}, 0
	for _, key := range slices.Sorted(maps.Keys(b.PEM)) {
		text := b.PEM[key]
		first, isRepeated := firstKey[text]
		if isRepeated {
			repeated += len(text)
		} else {
			firstKey[text] = key
		}

		if isRepeated && repeated > maxRepeatedBytes {
			e.SameAs[key] = first
		} else {
			e.PEM[key] = text
		}
	}
	return json.Marshal(e)
}

// UnmarshalJSON implements json.Unmarshaler.
func (b *Bundle) UnmarshalJSON(data []byte) error {
	var e encodedBundle
	if err := json.Unmarshal(data, &e); err != nil {
		return err
	}
	for key, first := range e.SameAs {
		e.PEM = withEntry(e.PEM, key, e.PEM[first])
	}
	*b = Bundle(e.bundleFields)
	return nil
}
