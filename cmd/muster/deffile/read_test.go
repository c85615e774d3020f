package deffile

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/spf13/cobra"
)

var testSchema = Schema{
	ExpectsString: func(path []string) bool {
		return len(path) == 1 && (path[0] == "id" || path[0] == "args") || len(path) == 2 && path[0] == "env"
	},
	UnknownFields: func(fields map[string]any) []UnknownField {
		if fields["checks"] != nil {
			return []UnknownField{{Path: "checks[1].prot", Suggestion: "port"}}
		}
		return nil
	},
}

// read returns the definitions in text as JSON, and the warnings.
func read(text string, flags ...string) (result, warnings string, err error) {
	c, stderr := &cobra.Command{}, &strings.Builder{}
	AddFlags(c)
	c.SetIn(strings.NewReader(text))
	c.SetErr(stderr)
	if err := c.ParseFlags(flags); err != nil {
		return "", "", err
	}
	list, err := Read(c, []string{"-"}, testSchema)
	for _, def := range list {
		encoded, err := json.Marshal(def.Fields)
		if err != nil {
			panic(err) // every accepted definition must be valid JSON
		}
		result += string(encoded)
	}
	return result, stderr.String(), err
}

func TestScalarsKeepTheirTextWhereStringsAreExpected(t *testing.T) {
	for text := range strings.FieldsSeq(`1.10 0755 0022 01234 0x1F 0o17 1e3 1234e56 1_000 +1 .5 1. -0 .inf .NaN
		12345678901234567890123 2024-03-05 2024-03-05T10:00:00Z 12:30 yes No off True FALSE null ~`) {
		got, _, err := read(fmt.Sprintf("env:\n  %[1]s: %[1]s\nargs:\n- %[1]s\n", text))
		if want := fmt.Sprintf(`{"args":[%[1]q],"env":{%[1]q:%[1]q}}`, text); err != nil || got != want {
			t.Errorf("got %s, %v, want %s", got, err, want)
		}
	}
}

func TestReadAcceptsCommonForms(t *testing.T) {
	for text, want := range map[string]string{
		`{"id": "\/a \ud83d\ude00 \\ud83d"}`:                            `{"id":"/a 😀 \\ud83d"}`,
		`{"n": 12345678901234567890123, "env": {"V": 1.10}}`:            `{"env":{"V":"1.10"},"n":12345678901234567890123}`,
		`{"id": null, "env": {"V": null}, "<<": true}`:                  `{"\u003c\u003c":true,"env":{"V":null},"id":null}`,
		"{\"id\": \"a\"}\n{\"id\": \"b\"}":                              `{"id":"a"}{"id":"b"}`,
		"\ufeff[{\"id\": \"a\"},\r\n\t{\"id\": \"b\"}]\r\n":             `{"id":"a"}{"id":"b"}`,
		"\xff\xfei\x00d\x00:\x00 \x00a\x00":                             `{"id":"a"}`,
		"{\"id\": \"a\"} # YAML\n---\n{id: b}":                          `{"id":"a"}{"id":"b"}`,
		"---\nid: a\n---\n---\n{id: 1.0}\n":                             `{"id":"a"}{"id":"1.0"}`,
		"id: |\r\n  a\r\n  b\r\n":                                       `{"id":"a\nb\n"}`,
		"id: null\nenv:\n  EMPTY:\n":                                    `{"env":{"EMPTY":""},"id":null}`,
		"n: [0128, 010, -007, 0x10, 1_000, .5, +2, True]":               `{"n":[128,10,-7,16,1000,0.5,2,true]}`,
		"n: &v 1.10\nid: *v":                                            `{"id":"1.10","n":1.10}`,
		"- &a {id: a, n: 1}\n- {id: b, <<: *a}":                         `{"id":"a","n":1}{"id":"b","n":1}`,
		"x-a: &a {V: 1.10}\nx-b: &b {V: 2, W: 01}\nenv: {<<: [*a, *b]}": `{"env":{"V":"1.10","W":"01"}}`,
		"- x-base: &a {n: 1}\n- {<<: *a, id: b}":                        `{"id":"b","n":1}`,
	} {
		if got, _, err := read(text); err != nil || got != want {
			t.Errorf("%q: got %s, %v, want %s", text, got, err, want)
		}
	}
}

func TestReadErrorsNameTheLine(t *testing.T) {
	mergeBomb := "a0: &a0 {}\n"
	for i := range 60 {
		mergeBomb += fmt.Sprintf("a%d: &a%[1]d {<<: [*a%d, *a%[2]d]}\n", i+1, i)
	}
	aliasBomb := "a: &a " + strings.Repeat("x", 10_000) + "\nb: [" + strings.Repeat("*a,", 3000) + "]"
	for text, want := range map[string]string{
		"":                                 "no definitions found",
		"id: a\nn: 1\nid: b":               `<stdin>:3: key "id" is already defined at line 1`,
		"{\"id\": \"a\",\n\"id\": \"b\"}":  `<stdin>:2: key "id" is already defined at line 1`,
		"env:\n  1: a\n  '1': b":           `<stdin>:3: key "1" is already defined`,
		"id: a\nenv:\n\tA: b\n":            "<stdin>:3: invalid YAML: found character that cannot start any token",
		"id: a\nenv:\n  A: b\n\tB: c\n":    "<stdin>:3: invalid YAML: found a tab character",
		"\x00i\x00d\x00:\x00 \x00a":        "<stdin>:1: invalid character encoding: save the file as UTF-8",
		"id: a\ncmd: caf\xe9":              "<stdin>:2: invalid character encoding",
		"id:\u00a0a\ncmd: b":               "<stdin>:2: invalid YAML",
		"id: a\ncmd: a: b":                 "<stdin>:2: invalid YAML",
		"id: a\ncmd: {{ name }}":           "<stdin>:2: a key must be a string",
		"id: a\ncmd: !run x":               `<stdin>:2: unknown YAML tag "!run"`,
		"id: a\nn: .inf":                   "<stdin>:2: .inf is not a finite number",
		"- id: a\n- text":                  "<stdin>:2: expecting fields",
		"<<: text":                         "<stdin>:1: << requires a mapping",
		"a: &a [*a]":                       "<stdin>:1: nested more than",
		"&a {<<: *a}":                      "<stdin>:1: nested more than",
		aliasBomb:                          "<stdin>:2: with its aliases expanded, the file is larger than",
		mergeBomb:                          "with its aliases expanded, the file is larger than",
		strings.Repeat("#", MaxSize+1):     "<stdin>: the file is larger than the limit of 4 MB",
		"checks:\n- {}\n- a: 1\n  prot: 1": `<stdin>:4: unknown field "checks[1].prot"; did you mean "port"?`,
	} {
		if _, _, err := read(text); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%.60q: got %v, want %s", text, err, want)
		}
	}
	_, err := Parse("a.json", []byte("{\"id\": \"\\/a\",\n\"n\": 1\n\"m\": 2}"), testSchema.ExpectsString)
	if err == nil || !strings.HasPrefix(err.Error(), "a.json:3: invalid JSON") {
		t.Errorf("got %v, want a JSON error on line 3", err)
	}
	_, err = Parse("a.json", []byte("{\"id\": \"a\"}\n{\"id\": \"b\",\n\n?}"), testSchema.ExpectsString)
	if err == nil || !strings.HasPrefix(err.Error(), "a.json:4: invalid JSON") {
		t.Errorf("got %v, want a JSON error on line 4, in the second value", err)
	}
	_, err = Parse("a.json", []byte("{\"id\": \"a\",\n// YAML would read this as a key\n\"n\": 1}"), testSchema.ExpectsString)
	if err == nil || !strings.HasPrefix(err.Error(), "a.json:2: invalid JSON") {
		t.Errorf("got %v, want a JSON error on line 2", err)
	}
}

func TestAllowUnknownFieldsTurnsTheErrorIntoAWarning(t *testing.T) {
	got, warnings, err := read("checks: [{}, {prot: 1}]", "--allow-unknown-fields")
	if err != nil || got != `{"checks":[{},{"prot":1}]}` || !strings.Contains(warnings, "warning: <stdin>:1: unknown") {
		t.Errorf("got %s, %q, %v", got, warnings, err)
	}
}

func FuzzRead(f *testing.F) {
	f.Add("- &a {id: a, n: 0x1, env: {1: 1.10}}\n- {<<: [*a], checks: [!!float 1, !!binary YQ==]}")
	f.Add(`{"id": "\/a", "n": [1e3, null, true]}`)
	f.Fuzz(func(t *testing.T, text string) {
		first, _, err := read(text, "--allow-unknown-fields")
		if err != nil || len(first) > MaxSize/2 {
			return
		}
		if second, _, err := read(first, "--allow-unknown-fields"); err != nil {
			t.Errorf("failed to read the normalized definition %s again: got %s, %v", first, second, err)
		}
	})
}
