package document

import (
	"fmt"
	"maps"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v3"

	"muster/node/frameworks/definition"
)

const maxReported = 20 // maximum number of unknown fields to list in an error

// Schema describes one kind of definition.
type Schema struct {
	// ExpectsString reports whether the value at path is a string. A path lists the keys from the top of the definition
	// and omits list indexes, so {"run", "args"} stands for every element of args. The function must not retain path.
	ExpectsString func(path []string) bool
	// UnknownFields returns the fields of a definition that would be ignored. It may be nil.
	UnknownFields func(fields map[string]any) []UnknownField
}

// UnknownField is a field that the schema does not define.
type UnknownField struct {
	Path       string // path of the field, such as container.volumes[0].mod
	Suggestion string // the field that was probably meant, or ""
}

func (f UnknownField) steps() []string {
	return strings.FieldsFunc(f.Path, func(r rune) bool { return strings.ContainsRune(`.[]"`, r) })
}

func (f UnknownField) message() string {
	text := fmt.Sprintf("unknown field %.200q", f.Path)
	if definition.UnknownField(f).BelongsAtTopLevel() {
		text += "; it belongs at the top level of the definition"
	} else if f.Suggestion != "" {
		text += fmt.Sprintf("; did you mean %q?", f.Suggestion)
	}
	return text
}

// Definition is one object from a file.
type Definition struct {
	Fields map[string]any // numbers are json.Number
	File   string

	node *yaml.Node
}

// Parse returns the definitions in a text. Top-level keys that start with "x-" are dropped: as in Compose files, they
// are a place to define YAML anchors.
func (schema Schema) Parse(name string, text []byte) ([]Definition, error) {
	list, err := Parse(name, text, schema.ExpectsString)
	if err != nil {
		return nil, err
	}
	defined := list[:0]
	for _, def := range list {
		before := len(def.Fields)
		maps.DeleteFunc(def.Fields, func(key string, _ any) bool { return strings.HasPrefix(key, "x-") })
		if before == 0 || len(def.Fields) > 0 {
			defined = append(defined, def)
		}
	}
	return defined, nil
}

// Parse returns the objects in a text from ReadText. Each document is an object, a list of objects,
// or empty. See Schema for expectsString.
func Parse(name string, text []byte, expectsString func(path []string) bool) ([]Definition, error) {
	roots, err := parse(name, text)
	if err != nil {
		return nil, err
	}
	d := &decoder{file: name, expectsString: expectsString}
	var list []Definition
	for _, root := range roots {
		items := []*yaml.Node{root}
		if root.Kind == yaml.SequenceNode {
			items = root.Content
		} else if root.Tag == "!!null" {
			continue
		}
		for _, item := range items {
			value, err := d.decode(item, nil, 0)
			if err != nil {
				return nil, err
			}
			fields, ok := value.(map[string]any)
			if !ok {
				return nil, d.errorf(item, "expecting fields such as `name: value`")
			}
			list = append(list, Definition{Fields: fields, File: name, node: item})
		}
	}
	return list, nil
}

// Position returns the file:line of the field at path, which consists of keys and list indexes. If the file does not
// have that field, Position returns the position of the closest enclosing field.
func (def Definition) Position(path ...string) string {
	return fmt.Sprintf("%s:%d", def.File, def.line(path))
}

func (def Definition) line(path []string) int {
	d, n, line := &decoder{}, def.node, def.node.Line
	for _, step := range path {
		var children []entry
		switch n = resolveAlias(n); n.Kind {
		case yaml.MappingNode:
			children, _ = d.entries(n, 0) // Parse has already reported any error
		case yaml.SequenceNode:
			if i, err := strconv.Atoi(step); err == nil && i >= 0 && i < len(n.Content) {
				children = []entry{{step, n.Content[i].Line, n.Content[i]}}
			}
		}
		for _, e := range children {
			if e.key == step {
				n, line = e.value, e.line
			}
		}
	}
	return line
}

// DescribeUnknownFields returns a message with file and line for each unknown field of the definitions.
func (schema Schema) DescribeUnknownFields(all []Definition) (problems []string) {
	if schema.UnknownFields == nil {
		return nil
	}
	for _, def := range all {
		if def.IsComposeFile() {
			problems = append(problems, def.Position("services")+": "+composeFileAdvice)
			continue
		}
		for _, f := range schema.UnknownFields(def.Fields) {
			if len(problems) >= maxReported {
				return append(problems, "more unknown fields are not shown")
			}
			problems = append(problems, def.Position(f.steps()...)+": "+f.message())
		}
	}
	return problems
}
