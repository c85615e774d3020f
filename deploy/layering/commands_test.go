package layering

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// commandDefinition matches a command's literal, or a call of one of the constructors in package cli.
var commandDefinition = regexp.MustCompile(`&cobra\.Command\{|\bcli\.\w*Command\(`)

// Only package main combines commands. Code that several of them need belongs in a package that defines none.
func TestCommandsDoNotImportCommands(t *testing.T) {
	const main, constructors = "cmd/muster", "cmd/muster/cli"
	var files []source
	definedIn := map[string]string{} // by import path
	for _, s := range sources(t) {
		if s.test || !strings.HasPrefix(s.dir, main+"/") {
			continue
		}
		text, err := os.ReadFile(filepath.Join(root, s.file))
		if err != nil {
			t.Fatal(err)
		}
		if files = append(files, s); s.dir != constructors && commandDefinition.Match(text) {
			definedIn["muster/"+s.dir] = s.file
		}
	}
	if len(definedIn) < 20 {
		t.Fatalf("found commands in only %d packages, want at least 20", len(definedIn))
	}
	for _, s := range files {
		for _, i := range s.imports {
			if definition, ok := definedIn[i]; ok {
				t.Errorf("%s imports %s, but %s defines a command: move the shared code to a package without commands",
					s.file, i, definition)
			}
		}
	}
}
