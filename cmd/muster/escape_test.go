package main

import (
	"io/fs"
	"os"
	"regexp"
	"strings"
	"testing"
)

// Messages on standard error must be escaped, because they quote names and status messages chosen by other users.
func TestCommandsEscapeWhatTheyPrintToStandardError(t *testing.T) {
	unescaped := regexp.MustCompile(`fmt\.Fprint\w*\(\w+\.ErrOrStderr\(\).*`)
	err := fs.WalkDir(os.DirFS("."), ".", func(name string, _ fs.DirEntry, err error) error {
		if err != nil || !strings.HasSuffix(name, ".go") {
			return err
		}
		text, err := os.ReadFile(name)
		for _, call := range unescaped.FindAll(text, -1) {
			t.Errorf("%s: use output.Notef instead of %s", name, call)
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
}
