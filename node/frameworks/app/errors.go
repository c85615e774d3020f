package app

import (
	"encoding/json"
	"errors"
	"fmt"
	"strings"
)

// Errors are what is wrong with a definition, by field.
type Errors []FieldError

// FieldError is about one field, or all: its path is as /container/docker/image, or /.
type FieldError struct {
	Path   string   `json:"path"`
	Errors []string `json:"errors"`
}

func (e Errors) Error() string {
	var all []string
	for _, f := range e {
		all = append(all, f.Path+": "+strings.Join(f.Errors, ", "))
	}
	return strings.Join(all, "; ")
}

// add notes what is wrong with a field.
func (e *Errors) add(path, format string, args ...any) {
	text := fmt.Sprintf(format, args...)
	for i, f := range *e {
		if f.Path == path {
			(*e)[i].Errors = append(f.Errors, text)
			return
		}
	}
	*e = append(*e, FieldError{path, []string{text}})
}

// or returns nil if nothing is wrong.
func (e Errors) or() error {
	if len(e) == 0 {
		return nil
	}
	return e
}

// ErrSyntax marks what is no JSON object.
var ErrSyntax = errors.New("invalid JSON")

// typeError names the field of a value that has the wrong type.
func typeError(err error) error {
	wrong, ok := errors.AsType[*json.UnmarshalTypeError](err)
	if !ok {
		return Errors{{"/", []string{err.Error()}}}
	}
	return Errors{{"/" + strings.ReplaceAll(wrong.Field, ".", "/"), []string{fmt.Sprintf("expecting %s, not %s", kindOf(wrong), wrong.Value)}}}
}

func kindOf(err *json.UnmarshalTypeError) string {
	switch kind := err.Type.Kind().String(); {
	case strings.HasPrefix(kind, "float"), strings.HasPrefix(kind, "int"):
		return "a number"
	case kind == "bool":
		return "true or false"
	case kind == "slice":
		return "an array"
	case kind == "string":
		return "a text"
	}
	return "an object"
}
