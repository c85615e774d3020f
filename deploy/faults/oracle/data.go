package oracle

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
)

// Data describes the contents of a volume or a backup: the number of writes that it holds from each session. A session
// is one start of a writer.
type Data map[string]int

func parseData(fields []string) (Data, error) {
	d := Data{}
	for _, field := range fields {
		session, count, _ := strings.Cut(field, "=")
		n, err := strconv.Atoi(count)
		if err != nil || n < 0 {
			return nil, fmt.Errorf("got %.40q, expected SESSION=COUNT", field)
		}
		if n > 0 {
			d[session] = n
		}
	}
	return d, nil
}

// String returns the form that the journal uses.
func (d Data) String() string {
	var fields []string
	for _, session := range slices.Sorted(maps.Keys(d)) {
		fields = append(fields, fmt.Sprintf("%s=%d", session, d[session]))
	}
	return strings.Join(fields, " ")
}

// Missing returns how many of the writes in want are not in d, by session.
func (d Data) Missing(want Data) Data {
	missing := Data{}
	for session, n := range want {
		if d[session] < n {
			missing[session] = n - d[session]
		}
	}
	return missing
}

// Merge adds the writes in other to d.
func (d Data) Merge(other Data) {
	for session, n := range other {
		d[session] = max(d[session], n)
	}
}
