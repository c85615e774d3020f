package main

import (
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

const repository = "../.."

func readPage(t *testing.T, path string) string {
	t.Helper()
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

func TestDocumentedBenchCommandsSelectRows(t *testing.T) {
	argument := regexp.MustCompile("BENCH=(?:'([^']+)'|([^\\s`]+))")
	commands := 0
	err := filepath.WalkDir(repository, func(path string, d fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case d.IsDir() && (d.Name() == "bin" || d.Name() == "node_modules" || d.Name() == ".git"):
			return filepath.SkipDir
		case filepath.Ext(path) != ".md":
			return nil
		}
		for _, match := range argument.FindAllStringSubmatch(readPage(t, path), -1) {
			commands++
			if _, err := choose(rows(), match[1:]); err != nil {
				t.Errorf("%s: %s: %v", path, match[0], err)
			}
		}
		return nil
	})
	if err != nil || commands == 0 {
		t.Errorf("found %d commands, %v", commands, err)
	}
}

// The measurements in the README must be copies of rows in the manual's benchmark table.
func TestReadmeMeasurementsMatchManual(t *testing.T) {
	manual := readPage(t, repository+"/deploy/docs/reference/benchmarks.md")
	_, section, _ := strings.Cut(readPage(t, repository+"/README.md"), "\n## Measurements\n")
	section, _, _ = strings.Cut(section, "\n## ")
	table := regexp.MustCompile(`(?m)^\| .*\d.* \|$`).FindAllString(section, -1)
	if len(table) == 0 {
		t.Fatal("README.md has no table of measurements")
	}
	for _, line := range table {
		if !strings.Contains(manual, line) {
			t.Errorf("this row of README.md is not in benchmarks.md: %s", line)
		}
	}
}
