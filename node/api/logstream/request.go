package logstream

import (
	"fmt"
	"time"
)

const (
	// Path serves the output that a Request selects.
	Path = "/muster/v1/logs"
	// ChangesPath reports changes of the tasks whose IDs start with one of the parameters "prefix".
	ChangesPath = Path + "/changes"

	// MaxFiles is the largest number of files in a Request.
	MaxFiles = 10_000
)

// Request selects output.
type Request struct {
	Files         []File `json:"files"`
	Since         Time   `json:"since,omitzero"`
	Until         Time   `json:"until,omitzero"`
	Grep          string `json:"grep,omitempty"`
	IgnoreEscapes bool   `json:"ignoreEscapes,omitempty"` // Grep applies to the text without escape sequences
	Tail          *int   `json:"tail,omitempty"`          // number of lines of each file that has no From
	Follow        bool   `json:"follow,omitempty"`
}

// File is the stdout or stderr of a task. A position counts all bytes that were ever written to it.
type File struct {
	Agent  string `json:"agent"`
	Path   string `json:"path"` // in the agent's files API
	From   *int64 `json:"from,omitempty"`
	Before *int64 `json:"before,omitempty"`
	Done   bool   `json:"done,omitempty"`  // the task writes no more output
	Order  int    `json:"order,omitempty"` // existing output is sorted by Order, and then by time
}

// Follows reports whether the request waits for new output of one of its files.
func (r Request) Follows(f File) bool { return r.Follow && !f.Done && f.Before == nil }

// Validate checks all fields but Grep.
func (r Request) Validate() error {
	if len(r.Files) > MaxFiles {
		return fmt.Errorf("files has %d entries: the limit is %d", len(r.Files), MaxFiles)
	}
	if r.Tail != nil && *r.Tail < 0 {
		return fmt.Errorf("tail is %d: use a number of lines", *r.Tail)
	}
	for i, f := range r.Files {
		if f.Agent == "" || f.Path == "" {
			return fmt.Errorf("files[%d] needs both agent and path", i)
		}
		if (f.From != nil && *f.From < 0) || (f.Before != nil && *f.Before < 0) {
			return fmt.Errorf("files[%d] has a negative position in from or before", i)
		}
	}
	return nil
}

// Time is an end of a period. The zero value leaves that end open.
type Time struct {
	At time.Time
	// AsAge encodes the time as its age, which is correct even if the receiver's clock differs.
	AsAge bool
}

// IsZero reports whether the end is open.
func (t Time) IsZero() bool { return t.At.IsZero() }

func (t Time) MarshalText() ([]byte, error) {
	if t.AsAge {
		return []byte(max(time.Since(t.At), 0).String()), nil
	}
	return t.At.MarshalText()
}

func (t *Time) UnmarshalText(text []byte) error {
	if len(text) == 0 {
		*t = Time{}
		return nil
	}
	if age, err := time.ParseDuration(string(text)); err == nil && age >= 0 {
		*t = Time{At: time.Now().Add(-age), AsAge: true}
		return nil
	}

	at, err := time.Parse(time.RFC3339, string(text))
	if err != nil {
		return fmt.Errorf("since or until is %.40q: use an age such as 90m, or an RFC 3339 time", text)
	}
	*t = Time{At: at}
	return nil
}
