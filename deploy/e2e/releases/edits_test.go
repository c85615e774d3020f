package releases

import (
	"encoding/base64"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"muster/deploy/e2e"
)

// An edit reduces one record. It returns nil to drop the record.
type edit func(record any) any

func object(v any) e2e.Object {
	o, _ := v.(e2e.Object) // nil if the release has not reported it
	return o
}

func list(v any) []any {
	l, _ := v.([]any) // likewise
	return l
}

// one edits a response that is a single record.
func one(e edit) func(any, time.Time) any { return func(v any, _ time.Time) any { return e(v) } }

// each edits the values of an object.
func each(e edit) func(any, time.Time) any {
	return func(v any, _ time.Time) any {
		out := e2e.Object{}
		for key, record := range object(v) {
			if edited := e(record); edited != nil {
				out[key] = edited
			}
		}
		return out
	}
}

// records edits the elements of a list, which is the response or a field of it, and indexes them by one of their fields.
func records(field, key string, e edit) func(any, time.Time) any {
	return func(v any, _ time.Time) any {
		if field != "" {
			v = object(v)[field]
		}
		return indexBy(v, key, e)
	}
}

func indexBy(records any, key string, e edit) e2e.Object {
	out := e2e.Object{}
	for _, record := range list(records) {
		if edited := e(record); edited != nil {
			out[fmt.Sprint(object(record)[key])] = without(key)(edited)
		}
	}
	return out
}

func all(record any) any { return record }

func only(fields string) edit    { return filter(fields, true) }
func without(fields string) edit { return filter(fields, false) }

func filter(fields string, keep bool) edit {
	return func(record any) any {
		out := e2e.Object{}
		for name, value := range object(record) {
			if slices.Contains(strings.Fields(fields), name) == keep {
				out[name] = value
			}
		}
		return out
	}
}

// decoded replaces the base64 in a field with its text.
func decoded(field string) edit {
	return func(record any) any {
		out := maps.Clone(object(record))
		if encoded, ok := out[field].(string); ok {
			if text, err := base64.StdEncoding.DecodeString(encoded); err == nil {
				out[field] = string(text)
			}
		}
		return out
	}
}

func editAll(records any, e edit) (out []any) {
	for _, record := range list(records) {
		out = append(out, e(record))
	}
	return out
}
