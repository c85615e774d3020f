package document

import (
	"encoding/json"
	"errors"
	"reflect"
	"slices"
	"strings"
	"testing"
	"unicode/utf8"

	"muster/node/frameworks/definition"
)

type sample struct {
	ID    string            `json:"id"`
	Count int               `json:"count"`
	Mode  string            `json:"mode"`
	Args  []string          `json:"args"`
	Env   map[string]string `json:"env"`
}

func parseSample(text []byte) (any, error) {
	s := sample{Count: 1, Mode: "auto"}
	return &s, json.Unmarshal(text, &s)
}

func TestFormatOmitsDefaultsAndKeepsTheOrder(t *testing.T) {
	v := sample{ID: "a", Count: 1, Mode: "auto", Args: []string{"1.10", "a > b"}}
	for format, want := range map[string]string{
		"yaml": "id: a\ncount: 1\nargs: [\"1.10\", a > b]\n",
		"json": "{\n  \"id\": \"a\",\n  \"count\": 1,\n  \"args\": [\n    \"1.10\",\n    \"a > b\"\n  ]\n}\n",
	} {
		if got, err := Format(format, v, parseSample, "count"); got != want || err != nil {
			t.Errorf("%s: got %q, %v, want %q", format, got, err, want)
		}
	}
}

// FuzzFormat checks that a definition is unchanged after it has been formatted and parsed, as in the editor.
func FuzzFormat(f *testing.F) {
	for _, s := range []string{
		"", "~", "null", "<<", "0x1F", "no", "a: b", "#x", " a\nb", "\n", "a\n", "a\n\n", "a \nb", "a\n b", "\ta\nb",
		"a\r\nb", "a\u2028b", "\ufeff", "2001-01-01", "a,b", "[", "a\n---\nb", "\x00", "é😀",
	} {
		f.Add(s)
	}
	f.Fuzz(func(t *testing.T, s string) {
		if !utf8.ValidString(s) {
			return
		}
		want := &sample{ID: s, Count: 2, Mode: s, Args: []string{s, s}, Env: map[string]string{s: s}}
		for _, format := range []string{"yaml", "json"} {
			text, err := Format(format, want, parseSample)
			if err != nil {
				t.Fatal(err)
			}
			list, err := Parse("x", []byte(text), func([]string) bool { return false })
			if err != nil || len(list) != 1 {
				t.Fatalf("%q: %v", text, err)
			}
			encoded, err := json.Marshal(list[0].Fields)
			if err != nil {
				t.Fatal(err)
			}
			if got, err := parseSample(encoded); err != nil || !reflect.DeepEqual(got, want) {
				t.Errorf("%q: got %+v, %v, want %+v", text, got, err, want)
			}
		}
	})
}

func TestRequestErrorsNameTheLine(t *testing.T) {
	schema := SchemaOf(definition.ExpectsString, definition.UnknownFields)
	for body, want := range map[string]struct {
		line int
		text string
	}{
		"":                     {0, "empty"},
		"id: a\n\tcmd: x":      {2, "tab character"},
		"id: a\ninstanses: 3":  {2, `did you mean "instances"`},
		"id: a\ncmd: x\nid: b": {3, "already defined"},

		"name: a\nservices: {web: {image: b}}": {2, "muster compose --file FILE up"},
		"id: a\nservices: {}":                  {2, `unknown field "services"`},
	} {
		_, err := schema.ParseRequest([]byte(body))
		errs, _ := errors.AsType[definition.Errors](err)
		if len(errs) != 1 || errs[0].Line != want.line || !strings.Contains(err.Error(), want.text) {
			t.Errorf("%q: got %+v, want %+v", body, errs, want)
		}
	}
}

func TestChangedFields(t *testing.T) {
	got, err := ChangedFields(map[string]int{"a": 1, "b": 1, "c": 1}, map[string]int{"b": 2, "c": 1, "d": 1})
	if want := []string{"a", "b", "d"}; !slices.Equal(got, want) || err != nil {
		t.Errorf("got %v, %v, want %v", got, err, want)
	}
}
