package identity

const (
	mapEntryContext = "muster map entry 1\x00"
	maxMapEntry     = 4 << 10 // bytes
)

// SignMapEntry signs a node's entry in the network map. The result is deterministic.
func (a CA) SignMapEntry(entry any) ([]byte, error) { return sign(a.CAKey, mapEntryContext, entry) }

// VerifyMapEntry decodes the result of SignMapEntry into entry, which must not be used after an error.
func (id *Identity) VerifyMapEntry(raw []byte, entry any) error {
	return id.verifyDocument(raw, maxMapEntry, mapEntryContext, entry)
}
