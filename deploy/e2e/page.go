package e2e

import (
	"os"
	"regexp"
	"strings"
	"testing"
)

// Page runs the commands of a manual page as they are written.
type Page struct {
	Rest string // the sections that have not run yet

	t   *testing.T
	run func(script string) string
}

// OpenPage reads a file in deploy/docs. run executes a shell script that must succeed, and returns its output.
func OpenPage(t *testing.T, name string, run func(script string) string) *Page {
	t.Helper()
	text, err := os.ReadFile(SourcePath("deploy/docs/" + name))
	NoError(t, err)
	return &Page{string(text), t, run}
}

// RunUntil runs the console blocks before a heading, or all that remain if it is empty. A command must print the lines
// that follow it on the page, in which an ellipsis stands for any text.
func (p *Page) RunUntil(heading string) {
	p.t.Helper()
	text, rest, found := strings.Cut(p.Rest+"\n## \n", "\n## "+heading+"\n")
	blocks := regexp.MustCompile("(?s)```console(\n.*?)\n```").FindAllStringSubmatch(text, -1)
	if p.Rest = rest; !found || len(blocks) == 0 {
		p.t.Fatalf("the page has no commands before the heading %q", heading)
	}
	for _, block := range blocks {
		for _, step := range strings.Split(strings.ReplaceAll(block[1], "\\\n", ""), "\n$ ")[1:] {
			command, shown, _ := strings.Cut(step, "\n")
			out := p.run(command)
			for line := range strings.Lines(shown) {
				pattern := strings.ReplaceAll(regexp.QuoteMeta(strings.Join(strings.Fields(line), " ")), "…", ".*")
				if !regexp.MustCompile(`(?m)^\s*` + strings.ReplaceAll(pattern, " ", `\s+`) + `\s*$`).MatchString(out) {
					p.t.Errorf("%s did not print %q", command, line)
				}
			}
		}
	}
}
