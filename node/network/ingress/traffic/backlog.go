package traffic

import "time"

// Source identifies the requests that one backend has received through one route.
type Source struct {
	Service string `json:"service"`
	Route   string `json:"route"`          // host and path
	Task    string `json:"task,omitempty"` // see netmap.Backend.Task; empty if the ingress has responded by itself
}

// Row holds the requests of a Source.
type Row struct {
	Source
	Counts
}

// Batch holds requests that have ended within about a minute.
type Batch struct {
	Start time.Time `json:"start"` // when the first one ended
	Rows  []Row     `json:"rows"`
}

// MaxRows limits the rows in a Backlog, and therefore in a Report.
const MaxRows = 20_000

// Backlog holds the batches that have not been delivered yet, merged by minute. When it is full, it drops the oldest.
// The zero value is empty.
type Backlog struct {
	batches []Batch
	rows    int            // in all batches
	index   map[Source]int // the rows of the last batch
}

// Add adds a batch, which it does not retain.
func (b *Backlog) Add(batch Batch) {
	if len(b.batches) == 0 || minuteOf(b.batches[len(b.batches)-1].Start) != minuteOf(batch.Start) {
		b.batches = append(b.batches, Batch{Start: batch.Start})
		b.index = make(map[Source]int, len(batch.Rows))
	}

	last := &b.batches[len(b.batches)-1]
	for _, row := range batch.Rows {
		if i, found := b.index[row.Source]; found {
			last.Rows[i].Add(row.Counts)
		} else if len(last.Rows) < MaxRows {
			b.index[row.Source] = len(last.Rows)
			last.Rows = append(last.Rows, row)
			b.rows++
		}
	}

	for b.rows > MaxRows || len(b.batches) > Minutes {
		b.rows -= len(b.batches[0].Rows)
		b.batches[0] = Batch{}
		b.batches = b.batches[1:]
	}
}

// Batches returns the batches, oldest first. The next Add may change them.
func (b *Backlog) Batches() []Batch { return b.batches }
