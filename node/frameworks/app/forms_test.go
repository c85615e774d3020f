package app

import (
	"encoding/json"
	"flag"
	"os"
	"strings"
	"testing"
)

var rewrite = flag.Bool("update", false, "rewrite the outcomes in testdata")

// read is what a definition becomes: its normal form, or what is wrong with it.
func read(text string) string {
	var form any
	var raw map[string]any
	if json.Unmarshal([]byte(text), &raw) == nil && IsPod(raw) {
		a, err := ParsePod([]byte(text))
		if err != nil {
			return err.Error()
		}
		form = a.PodForm()
	} else {
		f, err := Parse([]byte(text))
		if err != nil {
			return err.Error()
		}
		if form, err = f.New(); err != nil {
			return err.Error()
		}
	}
	out, err := json.Marshal(form)
	if err != nil {
		return err.Error()
	}
	return string(out)
}

// TestForms reads the definitions of testdata/forms.txt, lines that start with ">"; what becomes of each stands below it.
func TestForms(t *testing.T) {
	const file = "testdata/forms.txt"
	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	var out strings.Builder
	for line := range strings.Lines(string(text)) {
		switch {
		case strings.HasPrefix(line, ">"):
			out.WriteString(line + "  " + read(line[1:]) + "\n")
		case strings.HasPrefix(line, "#"), strings.TrimSpace(line) == "":
			out.WriteString(line)
		}
	}
	if *rewrite {
		if err := os.WriteFile(file, []byte(out.String()), 0o644); err != nil {
			t.Fatal(err)
		}
	} else if out.String() != string(text) {
		t.Errorf("want\n%s\ngot\n%s", text, out.String())
	}
}

func TestWhatNeedsNewInstances(t *testing.T) {
	f, err := Parse([]byte(`{"id":"a","cmd":"x","labels":{"a":"b"}}`))
	if err != nil {
		t.Fatal(err)
	}
	a, err := f.New()
	if err != nil {
		t.Fatal(err)
	}
	for change, same := range map[string]bool{
		`{"instances":5}`: true, `{"labels":{"c":"d"}}`: true, `{"constraints":[["hostname","UNIQUE"]]}`: true, `{"backoffSeconds":9}`: true, `{}`: true,
		`{"cmd":"y"}`: false, `{"args":["x"]}`: false, `{"env":{"A":1}}`: false, `{"mem":5}`: false, `{"healthChecks":[{}]}`: false,
	} {
		f, err := Parse([]byte(change))
		if err != nil {
			t.Fatal(err)
		}
		b, err := f.Merge(a)
		if err != nil {
			t.Fatal(err)
		}
		if a.Same(b) != same || a.Equal(b) != (change == "{}") {
			t.Errorf("%s: same %v, equal %v", change, a.Same(b), a.Equal(b))
		}
	}
}

// What was answered can be sent again and is the same.
func FuzzParse(f *testing.F) {
	text, err := os.ReadFile("testdata/forms.txt")
	if err != nil {
		f.Fatal(err)
	}
	for line := range strings.Lines(string(text)) {
		if strings.HasPrefix(line, ">") {
			f.Add(line[1:])
		}
	}
	f.Fuzz(func(t *testing.T, text string) {
		once := read(text)
		if strings.HasPrefix(once, "{") && read(once) != once {
			t.Errorf("%s\nbecomes %s\nand then %s", text, once, read(once))
		}
	})
}
