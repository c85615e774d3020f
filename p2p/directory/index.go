package directory

const (
	IndexEntrySize = 8 // size in bytes of one record's entry in an index
	MaxIndex       = IndexEntrySize * MaxNodes
)

// Index returns a compact list of the records in this directory: the first IndexEntrySize bytes of each record's
// digest.
func (d *Directory) Index() []byte {
	d.mu.Lock()
	defer d.mu.Unlock()
	all := make([]byte, 0, IndexEntrySize*len(d.held))
	for sum := range d.held {
		all = append(all, sum[:IndexEntrySize]...)
	}
	return all
}

// MissingFromIndex returns the leadership announcement, followed by all records that are not in a peer's index.
func (d *Directory) MissingFromIndex(index []byte) [][]byte {
	theirs := parseIndex(index)
	d.mu.Lock()
	defer d.mu.Unlock()
	var all [][]byte
	if d.leading != nil {
		all = append(all, d.leading.Raw)
	}
	for sum, p := range d.held {
		if !theirs[[IndexEntrySize]byte(sum[:])] {
			all = append(all, d.entries[p].record.Raw)
		}
	}
	return all
}

func parseIndex(index []byte) map[[IndexEntrySize]byte]bool {
	all := make(map[[IndexEntrySize]byte]bool, len(index)/IndexEntrySize)
	for ; len(index) >= IndexEntrySize; index = index[IndexEntrySize:] {
		all[[IndexEntrySize]byte(index)] = true
	}
	return all
}
