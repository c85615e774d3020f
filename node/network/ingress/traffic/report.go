package traffic

import (
	"errors"
	"fmt"
	"time"
)

const (
	// ReportPath is the leader's route that receives a Report.
	ReportPath = "/muster/v1/ingress-requests"
	// MaxReportBytes is enough for MaxRows and maxEntries with ordinary names.
	MaxReportBytes = 16 << 20

	maxEntries      = 30_000 // in Report.History
	maxSessionBytes = 64
)

// Report carries an ingress node's requests to the leader. The node repeats it until a leader accepts it.
type Report struct {
	Session  string    `json:"session"`  // identifies the run of the daemon
	Sequence uint64    `json:"sequence"` // counts the reports of the session from 1
	Sent     time.Time `json:"sent"`     // by the node's clock, like all times in the report
	Batches  []Batch   `json:"batches,omitempty"`

	// History holds the requests that earlier leaders have accepted. It is nil unless the leader has asked for it.
	History []Entry `json:"history,omitzero"`
}

// Response is the leader's response to a Report.
type Response struct {
	// WantHistory means that the leader has ignored the report, because it is the first from this node and has no History.
	WantHistory bool `json:"wantHistory,omitempty"`
	// Versions holds the Key.Version of each row, in the order of the report. It is Rejected if the route does not exist.
	Versions []int `json:"versions,omitempty"`
}

// Rejected is an element of Response.Versions.
const Rejected = -1

var errInvalidCounts = errors.New("the counts are inconsistent or too high")

// Validate checks the size of a report, and its counts.
func (r *Report) Validate() error {
	if len(r.Session) > maxSessionBytes {
		return fmt.Errorf("session: longer than %d bytes", maxSessionBytes)
	}
	if len(r.History) > maxEntries {
		return fmt.Errorf("history: more than %d entries", maxEntries)
	}
	if len(r.Batches) > Minutes || r.rows() > MaxRows {
		return fmt.Errorf("batches: more than %d, or more than %d rows", Minutes, MaxRows)
	}

	for _, e := range r.History {
		if !e.isValid() {
			return fmt.Errorf("history of %.100q: %w", e.Service, errInvalidCounts)
		}
	}
	for _, batch := range r.Batches {
		for _, row := range batch.Rows {
			if !row.isValid() {
				return fmt.Errorf("batch of %.100q: %w", row.Service, errInvalidCounts)
			}
		}
	}
	return nil
}

func (r *Report) rows() (n int) {
	for _, batch := range r.Batches {
		n += len(batch.Rows)
	}
	return n
}
