package settings

import (
	"flag"
	"fmt"
	"os"
	"strings"
	"testing"

	"muster/node/config"
)

var update = flag.Bool("update", false, "regenerate deploy/docs/reference/settings.md")

// The manual page is generated from the settings and must be up to date.
func TestManualListsAllSettings(t *testing.T) {
	const page = "../../../deploy/docs/reference/settings.md"
	old, err := os.ReadFile(page)
	if err != nil {
		t.Fatal(err)
	}
	// The introduction is the only hand-written part of the page.
	introduction, _, _ := strings.Cut(string(old), "\n## ")
	var b strings.Builder
	b.WriteString(introduction)
	section := ""
	for _, s := range config.Settings() {
		if s.Section != section {
			section = s.Section
			fmt.Fprintf(&b, "\n## %s\n\n| setting | description |\n|---|---|\n", section)
		}
		mark := ""
		if config.IsStorable(s.Key) {
			mark = " †"
		}
		help := strings.TrimSuffix(s.Help(), " (default: none)") // the introduction states this rule
		fmt.Fprintf(&b, "| `%s` | %s |\n", s.Key, strings.ReplaceAll(help, "|", `\|`)+mark)
	}
	if *update {
		if err := os.WriteFile(page, []byte(b.String()), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	text, err := os.ReadFile(page)
	if err != nil {
		t.Fatal(err)
	}
	if string(text) != b.String() {
		t.Errorf("%s is out of date: run go test ./cmd/muster/settings -run Manual -update", page)
	}
}
