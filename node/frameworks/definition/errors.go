package definition

import (
	"errors"
	"fmt"
	"strings"
)

// ErrSyntax is returned for a body that is not a JSON object.
var ErrSyntax = errors.New("invalid JSON")

// Errors lists what is wrong with a definition, by field.
type Errors []FieldError

// FieldError describes an invalid field. Path has Marathon's format, as in "/container/volumes(0)/mode". The path "/"
// refers to the whole definition.
type FieldError struct {
	Path   string   `json:"path"`
	Errors []string `json:"errors"`
	Line   int      `json:"line,omitempty"` // set only if the request's body was YAML
}

func (e Errors) Error() string {
	var all []string
	for _, f := range e {
		all = append(all, f.Path+": "+strings.Join(f.Errors, ", "))
	}
	return strings.Join(all, "; ")
}

// maxErrors is the maximum number of errors reported for one definition. It keeps the response small.
const maxErrors = 100

type violation struct{ path, message string }

// violations collects the validation errors of a definition.
type violations []violation

func (v *violations) add(path, format string, args ...any) {
	*v = append(*v, violation{path, fmt.Sprintf(format, args...)})
}

// without returns the violations that are not in other.
func (v violations) without(other violations) (out violations) {
	known := map[violation]bool{}
	for _, x := range other {
		known[x] = true
	}
	for _, x := range v {
		if !known[x] {
			out = append(out, x)
		}
	}
	return out
}

// err returns the violations as Errors, or nil if there are none.
func (v violations) err() error {
	if len(v) == 0 {
		return nil
	}
	var errs Errors
	index := map[string]int{}
	for _, x := range v[:min(len(v), maxErrors)] {
		if _, seen := index[x.path]; !seen {
			index[x.path], errs = len(errs), append(errs, FieldError{Path: x.path})
		}
		e := &errs[index[x.path]]
		e.Errors = append(e.Errors, x.message)
	}
	return errs
}

// maxShown is the maximum number of characters of a user's key or value that an error message quotes.
const maxShown = 80

// quote quotes a user's value for a message, shortened if it is long.
func quote(s string) string {
	if len(s) > maxShown {
		return fmt.Sprintf("%.*q...", maxShown, s)
	}
	return fmt.Sprintf("%q", s)
}

// item returns the path of an array element.
func item(path string, i int) string { return fmt.Sprintf("%s(%d)", path, i) }

// Join combines validation errors, and skips those that are nil. An error of another type takes precedence.
func Join(all ...error) error {
	var joined Errors
	for _, err := range all {
		fields, ok := errors.AsType[Errors](err)
		if err != nil && !ok {
			return err
		}
		joined = append(joined, fields...)
	}

	if len(joined) == 0 {
		return nil
	}
	return joined[:min(len(joined), maxErrors)]
}

// WithID adds a service's ID to the messages of a validation error, for a request that has several services. It returns
// other errors unchanged.
func WithID(id string, err error) error {
	fields, ok := errors.AsType[Errors](err)
	if !ok {
		return err
	}

	var named Errors
	for _, f := range fields {
		f.Errors = []string{fmt.Sprintf("%.300s: %s", id, strings.Join(f.Errors, ", "))}
		named = append(named, f)
	}
	return named
}

// ErrUnknown completes the name of a service, a volume or a move that a request refers to.
var ErrUnknown = errors.New("does not exist")

// StateError means that a request does not apply to a service in its current state.
type StateError struct{ Message string }

func (e *StateError) Error() string { return e.Message }
