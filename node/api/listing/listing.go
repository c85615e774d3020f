package listing

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"hash/fnv"
	"net/url"
	"slices"
	"strconv"
	"strings"
)

// ErrQuery is wrapped by errors for invalid queries.
var ErrQuery = errors.New("query")

const (
	defaultLimit = 100 // rows per response
	maxLimit     = 1000
)

// Query selects the rows of a list.
type Query struct {
	url.Values
	Search        string // search text, in lower case
	sort          string // a column name, or "" for the list's default order
	down          bool   // sort in descending order
	limit, offset int
	have          map[string]int // hashes of the rows that the client has, mapped to their positions
}

// Parse parses a Query. Errors wrap ErrQuery.
func Parse(values url.Values) (Query, error) {
	q := Query{Values: values, Search: strings.ToLower(strings.TrimSpace(values.Get("search"))), limit: defaultLimit, have: map[string]int{}}
	q.sort, q.down = strings.CutPrefix(values.Get("sort"), "-")
	for name, to := range map[string]*int{"limit": &q.limit, "offset": &q.offset} {
		if text := values.Get(name); text != "" {
			n, err := strconv.Atoi(text)
			if err != nil || n < 0 {
				return q, fmt.Errorf("%w: %s: %q is not a non-negative integer", ErrQuery, name, text)
			}
			*to = n
		}
	}
	q.limit = min(q.limit, maxLimit)
	if text := values.Get("have"); text != "" {
		for i, mark := range strings.Split(text, ".") {
			q.have[mark] = i
		}
	}
	return q, nil
}

// Matches reports whether one of the texts contains the search term.
func (q Query) Matches(texts ...string) bool {
	return q.Search == "" || slices.ContainsFunc(texts, func(s string) bool { return strings.Contains(strings.ToLower(s), q.Search) })
}

// Filter is a set of values to show. A nil Filter matches everything.
type Filter []string

// Filter parses the named query parameter as a comma-separated list. The parameter may be repeated.
func (q Query) Filter(name string) Filter {
	if text := strings.Join(q.Values[name], ","); text != "" {
		return strings.Split(text, ",")
	}
	return nil
}

// Matches reports whether the filter matches a value.
func (f Filter) Matches(value string) bool { return f == nil || slices.Contains(f, value) }

// List is a response that contains one page of a list.
type List struct {
	Total   int            `json:"total"`            // number of rows before filtering
	Matched int            `json:"matched"`          // number of rows that match the search and the filters
	States  map[string]int `json:"states,omitempty"` // rows per state, ignoring the state filter
	// Rows holds the page's rows. A new row is an object with its hash in the field "mark". A row that the client
	// already has is replaced by its index in the client's list.
	Rows []json.RawMessage `json:"rows"`
}

// Encode encodes rows into l.Rows.
func Encode[T any](l *List, q Query, rows []T) (*List, error) {
	l.Rows = make([]json.RawMessage, 0, len(rows))
	for _, row := range rows {
		text, err := json.Marshal(row)
		if err != nil {
			return nil, err
		}
		sum := fnv.New64a()
		_, _ = sum.Write(text) // never fails
		mark := strconv.FormatUint(sum.Sum64()>>16, 36)
		if i, has := q.have[mark]; has {
			l.Rows = append(l.Rows, strconv.AppendInt(nil, int64(i), 10))
			continue
		}
		l.Rows = append(l.Rows, slices.Concat([]byte(`{"mark":"`+mark+`",`), text[1:]))
	}
	return l, nil
}

// SortKey returns the sort key of a column, which is either a number or a string.
type SortKey[T any] struct {
	Number func(T) float64
	Text   func(T) string
}

// TopRows collects the rows needed for one page of a sorted list, without sorting the whole list.
type TopRows[T any] struct {
	most    int // number of rows needed: offset plus limit
	compare func(a, b T) int
	rows    []T
	sorted  int // number of leading rows that are sorted
}

// NewTopRows returns an empty TopRows. normal is the sort column to use if the query has none.
func NewTopRows[T any](q Query, columns map[string]SortKey[T], normal string) (*TopRows[T], error) {
	name, down := q.sort, q.down
	if name == "" {
		name, down = strings.CutPrefix(normal, "-")
	}
	column, known := columns[name]
	if !known {
		return nil, fmt.Errorf("%w: sort: there is no column %q", ErrQuery, name)
	}
	compare := func(a, b T) int {
		if column.Text != nil {
			return strings.Compare(column.Text(a), column.Text(b))
		}
		return cmp.Compare(column.Number(a), column.Number(b))
	}
	if down {
		up := compare
		compare = func(a, b T) int { return up(b, a) }
	}
	return &TopRows[T]{most: q.offset + q.limit, compare: compare}, nil
}

// PastPage reports whether a row is already known to sort after the requested page.
func (c *TopRows[T]) PastPage(row T) bool {
	return c.sorted == c.most && (c.most == 0 || c.compare(row, c.rows[c.most-1]) >= 0)
}

// Add adds a row that matches the query.
func (c *TopRows[T]) Add(row T) {
	if c.PastPage(row) {
		return
	}
	if c.rows = append(c.rows, row); len(c.rows) >= 2*c.most+64 {
		c.cut()
	}
}

func (c *TopRows[T]) cut() {
	slices.SortStableFunc(c.rows, c.compare)
	c.rows = c.rows[:min(len(c.rows), c.most)]
	c.sorted = len(c.rows)
}

// Page returns the requested page of rows.
func (c *TopRows[T]) Page(q Query) []T {
	c.cut()
	return c.rows[min(q.offset, len(c.rows)):]
}
