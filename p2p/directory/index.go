package directory

const (
	IndexEach = 8 // size in bytes of one record's entry in an index
	MaxIndex  = IndexEach * MaxNodes
)

// Index returns a compact list of the records in this directory: the first IndexEach bytes of each record's digest.
func (d *Directory) Index() []byte {
	d.mu.Lock()
	defer d.mu.Unlock()
	all := make([]byte, 0, IndexEach*len(d.held))
	for sum := range d.held {
		all = append(all, sum[:IndexEach]...)
	}
	return all
}

// Except returns the leadership announcement, followed by all records that are not in a peer's index.
func (d *Directory) Except(index []byte) [][]byte {
	theirs := parseIndex(index)
	d.mu.Lock()
	defer d.mu.Unlock()
	var all [][]byte
	if d.leading != nil {
		all = append(all, d.leading.Raw)
	}
	for sum, p := range d.held {
		if !theirs[[IndexEach]byte(sum[:])] {
			all = append(all, d.entries[p].record.Raw)
		}
	}
	return all
}

func parseIndex(index []byte) map[[IndexEach]byte]bool {
	all := make(map[[IndexEach]byte]bool, len(index)/IndexEach)
	for ; len(index) >= IndexEach; index = index[IndexEach:] {
		all[[IndexEach]byte(index)] = true
	}
	return all
}
