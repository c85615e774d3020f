package deffile

import (
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"muster/cmd/muster/output"
	"muster/node/frameworks/document"
)

// The parser is in package document, because the API uses it too.
type (
	Schema       = document.Schema
	UnknownField = document.UnknownField
	Definition   = document.Definition
)

// MaxSize is the maximum size of a file in bytes.
const MaxSize = document.MaxSize

const allowUnknownFlag = "allow-unknown-fields"

// UnknownFieldsError lists the unknown fields of files. Read returns it together with the definitions, so that the
// caller can report their other errors too.
type UnknownFieldsError []string

func (e UnknownFieldsError) Error() string {
	return strings.Join(e, "\n") + "\nUse --" + allowUnknownFlag + " to ignore unknown fields."
}

// HasUnknownFields reports whether err is an UnknownFieldsError.
func HasUnknownFields(err error) bool {
	return errors.As(err, new(UnknownFieldsError))
}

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
	problems := schema.DescribeUnknownFields(all)
	if len(problems) > 0 && slices.ContainsFunc(all, Definition.IsComposeFile) { // the flag would not help
		return nil, errors.New(strings.Join(problems, "\n"))
	}
	if len(problems) > 0 && !allowUnknown {
		return all, UnknownFieldsError(problems)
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
		text, err = document.ReadText(name, stdin)
	} else {
		text, err = ReadFile(name)
	}
	if err != nil {
		return nil, err
	}
	return schema.Parse(name, text)
}

// ReadFile returns the content of a file as UTF-8 without a byte order mark.
func ReadFile(name string) ([]byte, error) {
	f, err := os.Open(name)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	return document.ReadText(name, f)
}

// Parse returns the objects in a text from ReadFile. See document.Parse.
func Parse(name string, text []byte, expectsString func(path []string) bool) ([]Definition, error) {
	return document.Parse(name, text, expectsString)
}
