package document

import (
	"bytes"
	"errors"
	"mime"
	"net/http"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"muster/node/frameworks/definition"
	"muster/node/lib/elements"
)

// IsYAML reports whether a request declares its body as YAML (RFC 9512).
func IsYAML(r *http.Request) bool {
	media, _, err := mime.ParseMediaType(r.Header.Get("Content-Type"))
	return err == nil && media == "application/yaml"
}

// SchemaOf builds a Schema from the functions of package definition.
func SchemaOf(expectsString func([]string) bool, unknown func(map[string]any) []definition.UnknownField) Schema {
	return Schema{ExpectsString: expectsString, UnknownFields: func(fields map[string]any) (out []UnknownField) {
		for _, f := range unknown(fields) {
			out = append(out, UnknownField(f))
		}
		return out
	}}
}

// Request holds the definitions in the body of an API request.
type Request struct{ Definitions []Definition }

// bodyName takes the place of a file name in the parser's errors.
const bodyName = "body"

var errorPosition = regexp.MustCompile(`^` + bodyName + `(?::(\d+))?: `)

// ParseRequest parses the body of an API request, and rejects unknown fields. Errors are of type definition.Errors.
func (schema Schema) ParseRequest(body []byte) (*Request, error) {
	var list []Definition
	text, err := ReadText(bodyName, bytes.NewReader(body))
	if err == nil {
		err = elements.Default.CheckYAML(text)
	}
	if err == nil {
		list, err = schema.Parse(bodyName, text)
	}
	if err == nil && len(list) == 0 {
		err = errors.New("the definition is empty")
	}
	if err != nil {
		e := definition.FieldError{Path: "/", Errors: []string{errorPosition.ReplaceAllString(err.Error(), "")}}
		if m := errorPosition.FindStringSubmatch(err.Error()); m != nil {
			e.Line, _ = strconv.Atoi(m[1]) // 0 if the error has no line
		}
		return nil, definition.Errors{e}
	}
	var errs definition.Errors
	for _, def := range list {
		if def.IsComposeFile() {
			line := def.line([]string{"services"})
			return nil, definition.Errors{{Path: "/", Errors: []string{composeFileAdvice}, Line: line}}
		}
		for _, f := range schema.UnknownFields(def.Fields) {
			if len(errs) == maxReported {
				return nil, errs
			}
			path := "/" + strings.Join(f.steps(), "/")
			errs = append(errs, definition.FieldError{Path: path, Errors: []string{f.message()}, Line: def.line(f.steps())})
		}
	}
	if errs != nil {
		return nil, errs
	}
	return &Request{list}, nil
}

// Locate adds line numbers to a validation error. Other errors are returned unchanged. So is every error if r is nil
// or has several definitions, because a path does not identify its definition.
func (r *Request) Locate(err error) error {
	errs, ok := errors.AsType[definition.Errors](err)
	if !ok || r == nil || len(r.Definitions) != 1 {
		return err
	}
	errs = slices.Clone(errs)
	for i, e := range errs {
		steps := strings.FieldsFunc(e.Path, func(r rune) bool { return strings.ContainsRune("/()", r) })
		errs[i].Line = r.Definitions[0].line(steps)
	}
	return errs
}
