package document

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"regexp"
	"strings"
	"unicode/utf8"

	"go.yaml.in/yaml/v3"

	"muster/offers/mesos"
)

const (
	// MaxSize is the maximum size of a file in bytes, both before and after YAML aliases are expanded. The API has the
	// same limit.
	MaxSize  = 4 << 20
	maxDepth = 100
)

var errTooLarge = fmt.Errorf("larger than the limit of %d MB", MaxSize>>20)

// ReadText returns the content of r as UTF-8 without a byte order mark. Errors start with the given name.
func ReadText(name string, r io.Reader) ([]byte, error) {
	text, err := io.ReadAll(io.LimitReader(r, MaxSize+1))
	if err != nil {
		return nil, err
	}
	if len(text) > MaxSize {
		return nil, fmt.Errorf("%s: the file is %w", name, errTooLarge)
	}
	text = mesos.Text(text)
	number := 0
	for line := range bytes.Lines(text) {
		if number++; !utf8.Valid(line) || bytes.IndexByte(line, 0) >= 0 {
			return nil, fmt.Errorf("%s:%d: invalid character encoding: save the file as UTF-8", name, number)
		}
	}
	return text, nil
}

// CheckSyntax returns an error that starts with name and the line number if text is neither valid JSON nor valid YAML.
func CheckSyntax(name string, text []byte) error {
	_, err := parse(name, text)
	return err
}

// parse returns the root node of each document in a JSON or YAML text.
func parse(name string, text []byte) ([]*yaml.Node, error) {
	if strings.EqualFold(filepath.Ext(name), ".json") || isJSON(text) {
		return parseJSON(name, text)
	}
	return parseYAML(name, text)
}

// isJSON reports whether text is a sequence of JSON values. Its first character cannot tell, because YAML in flow style
// starts in the same way.
func isJSON(text []byte) bool {
	for d := json.NewDecoder(bytes.NewReader(text)); ; {
		if err := d.Decode(new(json.RawMessage)); err != nil {
			return errors.Is(err, io.EOF)
		}
	}
}

func parseYAML(name string, text []byte) ([]*yaml.Node, error) {
	var roots []*yaml.Node
	for d := yaml.NewDecoder(bytes.NewReader(text)); ; {
		var document yaml.Node
		if err := d.Decode(&document); errors.Is(err, io.EOF) {
			return roots, nil
		} else if err != nil {
			return nil, yamlError(name, err)
		}
		roots = append(roots, document.Content...)
	}
}

// yamlPosition matches any error message. Its groups are the line number, if there is one, and the problem.
var yamlPosition = regexp.MustCompile(`^(?:yaml: )?(?:line (\d+): )?(.*)`)

// yamlError reformats a YAML syntax error to start with file:line.
func yamlError(name string, err error) error {
	m := yamlPosition.FindStringSubmatch(err.Error())
	if line := m[1]; line != "" {
		name += ":" + line
	}
	return fmt.Errorf("%s: invalid YAML: %s", name, m[2])
}

// jsonParser builds YAML nodes from JSON, so that both formats are decoded by the same code.
type jsonParser struct {
	decoder *json.Decoder
	text    []byte
	offset  int64 // input offset up to which lines have been counted
	line    int
}

// parseJSON parses one or more concatenated JSON values.
func parseJSON(name string, text []byte) ([]*yaml.Node, error) {
	p := &jsonParser{decoder: json.NewDecoder(bytes.NewReader(text)), text: text, line: 1}
	p.decoder.UseNumber()
	var roots []*yaml.Node
	for len(bytes.TrimSpace(text[p.decoder.InputOffset():])) > 0 {
		root, err := p.parseValue(0)
		if errors.Is(err, io.EOF) {
			err = io.ErrUnexpectedEOF
		}
		if err != nil {
			return nil, fmt.Errorf("%s:%d: invalid JSON: %w", name, p.lineOfError(err), err)
		}
		roots = append(roots, root)
	}
	return roots, nil
}

// lineOfError returns the line of the offending byte. The decoder's own position is that of the last valid token.
func (p *jsonParser) lineOfError(err error) int {
	if syntax, ok := errors.AsType[*json.SyntaxError](err); ok && syntax.Offset > 0 {
		return 1 + bytes.Count(p.text[:syntax.Offset-1], []byte("\n"))
	}
	return p.currentLine()
}

func (p *jsonParser) currentLine() int {
	end := p.decoder.InputOffset()
	p.line += bytes.Count(p.text[p.offset:end], []byte("\n"))
	p.offset = end
	return p.line
}

func (p *jsonParser) parseValue(depth int) (*yaml.Node, error) {
	if depth > maxDepth {
		return nil, errTooDeep
	}
	token, err := p.decoder.Token()
	if err != nil {
		return nil, err
	}
	n := &yaml.Node{Kind: yaml.ScalarNode, Line: p.currentLine(), Value: fmt.Sprint(token)}
	switch token := token.(type) {
	case string:
		n.Tag = "!!str"
	case json.Number:
		n.Tag = "!!float"
	case bool:
		n.Tag = "!!bool"
	case nil:
		// Tag the node explicitly, so that a JSON null is never read as a string.
		n.Tag, n.Value, n.Style = "!!null", "null", yaml.TaggedStyle
	case json.Delim:
		if n.Kind, n.Value = yaml.SequenceNode, ""; token == '{' {
			n.Kind = yaml.MappingNode
		}
		for p.decoder.More() {
			child, err := p.parseValue(depth + 1)
			if err != nil {
				return nil, err
			}
			n.Content = append(n.Content, child)
		}
		_, err = p.decoder.Token() // consume the closing bracket
	}
	return n, err
}
