package deffile

import (
	"errors"
	"fmt"
	"io"
	"maps"
	"strconv"
	"strings"

	"github.com/spf13/cobra"
	"go.yaml.in/yaml/v3"

	"muster/cmd/muster/output"
)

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

// Definition is one object from a file.
type Definition struct {
	Fields map[string]any // numbers are json.Number
	File   string

	node *yaml.Node
}

const (
	allowUnknownFlag = "allow-unknown-fields"
	maxReported      = 20 // maximum number of unknown fields to list in an error
)

// AddFlags adds --allow-unknown-fields to a command that calls Read.
func AddFlags(c *cobra.Command) {
	c.Flags().Bool(allowUnknownFlag, false, "warn about unknown fields instead of rejecting the file")
}

// Read returns the definitions in files; "-" is the command's standard input. Unknown fields are an
// error, or a warning on standard error with --allow-unknown-fields. Top-level keys that start with
// "x-" are dropped: as in Compose files, they are a place to define YAML anchors.
func Read(c *cobra.Command, files []string, schema Schema) ([]Definition, error) {
	allowUnknown, err := c.Flags().GetBool(allowUnknownFlag)
	if err != nil {
		return nil, err
	}
	var all []Definition
	for _, name := range files {
		list, err := readDefinitions(c.InOrStdin(), name, schema)
		if err != nil {
			return nil, err
		}
		all = append(all, list...)
	}
	if len(all) == 0 {
		return nil, fmt.Errorf("no definitions found in %s", strings.Join(files, ", "))
	}
	problems := describeUnknownFields(all, schema)
	if len(problems) > 0 && !allowUnknown {
		return nil, errors.New(strings.Join(problems, "\n") + "\nUse --" + allowUnknownFlag + " to ignore unknown fields.")
	}
	for _, p := range problems {
		output.Notef(c, "muster: warning: %s", p)
	}
	return all, nil
}

func readDefinitions(stdin io.Reader, name string, schema Schema) (list []Definition, err error) {
	var text []byte
	if name == "-" {
		name = "<stdin>"
		text, err = readText(name, stdin)
	} else {
		text, err = ReadFile(name)
	}
	if err != nil {
		return nil, err
	}
	if list, err = Parse(name, text, schema.ExpectsString); err != nil {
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

// Parse returns the objects in a text from ReadFile. Each document is an object, a list of objects,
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
	return fmt.Sprintf("%s:%d", def.File, line)
}

func describeUnknownFields(all []Definition, schema Schema) (problems []string) {
	if schema.UnknownFields == nil {
		return nil
	}
	for _, def := range all {
		for _, f := range schema.UnknownFields(def.Fields) {
			if len(problems) == maxReported {
				return append(problems, "more unknown fields are not shown")
			}
			path := strings.FieldsFunc(f.Path, func(r rune) bool { return strings.ContainsRune(`.[]"`, r) })
			problem := fmt.Sprintf("%s: unknown field %.200q", def.Position(path...), f.Path)
			if f.Suggestion != "" {
				problem += fmt.Sprintf("; did you mean %q?", f.Suggestion)
			}
			problems = append(problems, problem)
		}
	}
	return problems
}
