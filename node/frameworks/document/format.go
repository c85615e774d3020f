package document

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"unicode"

	"go.yaml.in/yaml/v3"
)

// maxTrimWork limits the bytes of JSON that Format parses while it looks for default values. A very large definition
// therefore keeps some of its defaults.
const maxTrimWork = 2 << 20

// Format returns a definition as "yaml" or "json" text, with the fields in the order in which v encodes them.
//
// Format omits the fields that have default values. It finds them by removing one field at a time, and checking that
// parse still returns the same definition. The function parse must fill in the defaults. Fields named in keep are
// omitted only together with their parent.
func Format(format string, v any, parse func(text []byte) (any, error), keep ...string) (string, error) {
	if format != "yaml" && format != "json" {
		return "", fmt.Errorf("format: %.40q is not yaml or json", format)
	}
	text, err := json.Marshal(v)
	if err != nil {
		return "", err
	}
	roots, err := parseJSON("definition", text)
	if err != nil {
		return "", err
	}
	t := &trimmer{root: roots[0], parse: parse}
	if t.want = t.meaning(); t.want != nil { // nil if an earlier release accepted a definition that is now invalid
		t.trim(t.root, keep)
	}
	var out bytes.Buffer
	if format == "json" {
		err = json.Indent(&out, appendJSON(nil, t.root), "", "  ")
		return out.String() + "\n", err
	}
	setStyle(t.root)
	e := yaml.NewEncoder(&out)
	e.SetIndent(2)
	if err := e.Encode(t.root); err != nil {
		return "", err
	}
	err = e.Close()
	return out.String(), err
}

// Equivalent reports whether the fields of a file differ from the definition v only by default values. That is true of
// every result of Format for v and parse, but it is much cheaper to check. If v is invalid, the fields must be equal.
func Equivalent(fields map[string]any, v any, parse func(text []byte) (any, error)) (bool, error) {
	file, fileErr := json.Marshal(fields)
	stored, storedErr := json.Marshal(v)
	if err := errors.Join(fileErr, storedErr); err != nil {
		return false, err
	}
	if want := meaningOf(stored, parse); want != nil {
		return bytes.Equal(meaningOf(file, parse), want), nil
	}
	var got, want any
	err := errors.Join(json.Unmarshal(file, &got), json.Unmarshal(stored, &want))
	return reflect.DeepEqual(got, want), err
}

// trimmer removes the fields of a definition that do not change its meaning.
type trimmer struct {
	root  *yaml.Node
	parse func([]byte) (any, error)
	want  []byte // the meaning of the complete definition
	work  int
}

// meaning returns the JSON of the parsed definition, or nil if the definition is invalid.
func (t *trimmer) meaning() []byte {
	text := appendJSON(nil, t.root)
	t.work += len(text)
	return meaningOf(text, t.parse)
}

func meaningOf(text []byte, parse func([]byte) (any, error)) []byte {
	v, err := parse(text)
	if err != nil {
		return nil
	}
	out, err := json.Marshal(v)
	if err != nil {
		return nil
	}
	return out
}

func (t *trimmer) trim(n *yaml.Node, keep []string) {
	if n.Kind == yaml.SequenceNode {
		for _, item := range n.Content {
			t.trim(item, keep)
		}
		return
	}
	for i := len(n.Content) - 2; i >= 0 && t.work < maxTrimWork; i -= 2 {
		all := n.Content
		if !slices.Contains(keep, all[i].Value) {
			if n.Content = slices.Concat(all[:i], all[i+2:]); bytes.Equal(t.meaning(), t.want) {
				continue
			}
			n.Content = all
		}
		if key := all[i].Value; key != "env" && key != "labels" { // these have no defaults, and may be large
			t.trim(all[i+1], keep)
		}
	}
}

// appendJSON encodes a node from parseJSON.
func appendJSON(out []byte, n *yaml.Node) []byte {
	switch {
	case n.Kind == yaml.ScalarNode && n.Tag == "!!str":
		var text bytes.Buffer
		e := json.NewEncoder(&text)
		e.SetEscapeHTML(false) // commands contain > and &
		_ = e.Encode(n.Value)  // a string always encodes
		return append(out, bytes.TrimSpace(text.Bytes())...)
	case n.Kind == yaml.ScalarNode:
		return append(out, n.Value...)
	}
	brackets, separators := "[]", ",,"
	if n.Kind == yaml.MappingNode {
		brackets, separators = "{}", ",:"
	}
	out = append(out, brackets[0])
	for i, child := range n.Content {
		if i > 0 {
			out = append(out, separators[i%2])
		}
		out = appendJSON(out, child)
	}
	return append(out, brackets[1])
}

// setStyle prepares a node from parseJSON for YAML output.
func setStyle(n *yaml.Node) {
	n.Style = 0
	switch {
	case n.Kind == yaml.ScalarNode && n.Tag != "!!str":
		n.Tag = "" // the encoder would write !!float in front of an integer
	case n.Kind == yaml.ScalarNode && needsEscapes(n.Value):
		n.Style = yaml.DoubleQuotedStyle
	case n.Kind == yaml.SequenceNode && !slices.ContainsFunc(n.Content, isLong) && len(n.Content) <= 4:
		n.Style = yaml.FlowStyle
	}
	for _, child := range n.Content {
		setStyle(child)
	}
}

// needsEscapes reports whether a string might not survive the YAML encoder's choice of style, or a browser's text area.
func needsEscapes(s string) bool {
	invisible := func(r rune) bool { return r != '\n' && !unicode.IsPrint(r) }
	return s == "<<" || strings.IndexAny(s, " \n") == 0 || strings.ContainsFunc(s, invisible)
}

func isLong(n *yaml.Node) bool {
	return n.Kind != yaml.ScalarNode || len(n.Value) > 24 || strings.Contains(n.Value, "\n")
}

// ChangedFields returns the sorted names of the top-level JSON fields in which two definitions differ.
func ChangedFields(before, after any) ([]string, error) {
	var fields [2]map[string]json.RawMessage
	for i, v := range []any{before, after} {
		text, err := json.Marshal(v)
		if err != nil {
			return nil, err
		}
		if err := json.Unmarshal(text, &fields[i]); err != nil {
			return nil, err
		}
	}
	changed := []string{}
	for _, side := range fields {
		for name := range side {
			if !bytes.Equal(fields[0][name], fields[1][name]) {
				changed = append(changed, name)
			}
		}
	}
	slices.Sort(changed)
	return slices.Compact(changed), nil
}
