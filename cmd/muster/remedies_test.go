package main

import (
	"errors"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/mattn/go-shellwords"
	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"muster/node/apitypes"
	"muster/node/problems"
)

var (
	quotedCommand = regexp.MustCompile("(\\w+ )?`muster ([^`]+)`") // with the word before it
	placeholder   = regexp.MustCompile(`\b[A-Z]{3,}\b`)
	formatVerb    = regexp.MustCompile(`%[.\d]*(\[\d\])?[a-z]|\$`)
)

// computed stands for a part of a message that is known only at run time.
const computed = "1"

// parseCommand checks a command line as a shell and then the CLI would, without running it.
func parseCommand(top *cobra.Command, line string) error {
	shell := shellwords.NewParser()
	words, err := shell.Parse(strings.TrimSuffix(line, " < FILE"))
	if err != nil || shell.Position >= 0 {
		return errors.Join(err, errors.New("it has an unquoted shell operator"))
	}
	c, args, err := top.Find(words)
	if err != nil || slices.Contains(args, "--help") {
		return err
	}
	if !c.Runnable() {
		return fmt.Errorf("%s needs a subcommand", c.CommandPath())
	}
	c.Flags().VisitAll(func(f *pflag.Flag) { f.Changed = false })
	c.Flags().Init(c.Name(), pflag.ContinueOnError) // forgets the position of "--" in an earlier line
	if err := c.ParseFlags(args); err != nil {
		return err
	}
	return errors.Join(c.ValidateArgs(c.Flags().Args()), c.ValidateRequiredFlags(), c.ValidateFlagGroups())
}

func TestParseCommandRejectsWhatWouldFail(t *testing.T) {
	top := fullRoot()
	for _, line := range []string{
		"framework explain", "node rm a b", "node rm a;b", "node rm 'a", "node rm a --typo", "node typo", "typo",
		"service move a --index x", "service move a --to b --cancel", "volume restore a --group",
	} {
		if parseCommand(top, line) == nil {
			t.Errorf("%q is accepted", line)
		}
	}
}

func readRemedies(t *testing.T) string {
	text, err := os.ReadFile("../../node/problems/testdata/remedies.txt")
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

func TestRemediesParse(t *testing.T) {
	// Only the user knows these values, and the name of a FILE.
	unknown := map[problems.Kind]string{
		problems.BackupKeyUnusable: "NAME", problems.CheckFailed: "ADDRESS", problems.WebhookFailing: "URL",
		problems.NodeDown: "TOKEN", problems.NoLeader: "TOKEN", problems.GroupVolumeSplit: "NODE",
		problems.ServiceExceedsImageOwner: "NAME", problems.JobExceedsImageOwner: "NAME",
		problems.SingleVoter: "KEYFILE",
	}
	top := fullRoot()
	for line := range strings.Lines(readRemedies(t)) {
		kind, remedy, _ := strings.Cut(line, ": ")
		for _, m := range quotedCommand.FindAllStringSubmatch(remedy, -1) {
			err := parseCommand(top, m[2])
			for _, word := range placeholder.FindAllString(m[2], -1) {
				if word != "FILE" && word != unknown[problems.Kind(kind)] {
					err = fmt.Errorf("it has the placeholder %s", word)
				}
			}
			if err != nil {
				t.Errorf("%s: muster %s: %v", kind, m[2], err)
			}
		}
	}
}

func TestRecordedRemediesCoverEveryRule(t *testing.T) {
	remedies := readRemedies(t)
	visitSuggestions(t, "../../node/problems", func(at token.Position, text string) {
		if !regexp.MustCompile(strings.ReplaceAll(regexp.QuoteMeta(text), computed, ".*")).MatchString(remedies) {
			t.Errorf("%s: no row of ruleTests or remedyTests produces %q", at, text)
		}
	})
}

// A message may refer to a command or flag by its name. A command that it tells the user to run must be complete.
func TestSuggestedCommandsParse(t *testing.T) {
	top, count := fullRoot(), 0
	examples := strings.NewReplacer( // for the parts that are not single words of text
		" PORT`", " 80`", " </dev/null &", "", "--stderr1", "--stderr --item 1", "recover 1 1", "recover 1 --index 1",
		"rollout status 1", "rollout status upgrade", "rollout skip 1", "rollout skip upgrade",
		"rollout cancel 1", "rollout cancel upgrade", "rollout rollback 1", "rollout rollback upgrade",
		"run `muster volume destroy`", "run `muster volume destroy NODE ID`", // the last release's tests match this text
	)
	for _, dir := range []string{"cmd", "consensus", "isolate", "node", "offers", "p2p"} {
		visitSuggestions(t, "../../"+dir, func(at token.Position, text string) {
			for _, m := range quotedCommand.FindAllStringSubmatch(examples.Replace(text), -1) {
				verb, line := strings.ToLower(m[1]), withRolloutKind(at.Filename, m[2])
				c, args, _ := top.Find(strings.Fields(line))
				hasValue := slices.ContainsFunc(args, func(arg string) bool { return arg[0] != '-' })
				toRun := verb == "run " && !strings.Contains(text, m[0]+" again") || verb == "see " && len(args) == 0
				if !hasValue && !toRun ||
					!c.Runnable() && len(args) > 0 && strings.Contains(args[0], computed) ||
					strings.Contains(at.Filename, "node/problems/") { // see TestRemediesParse
					continue
				}
				if count++; parseCommand(top, line) != nil {
					t.Errorf("%s: %s: %v", at, m[0], parseCommand(top, line))
				}
			}
		})
	}
	if count < 150 {
		t.Errorf("found %d commands, want at least 150", count)
	}
}

// visitSuggestions calls visit for each string expression below dir that quotes a command.
func visitSuggestions(t *testing.T, dir string, visit func(at token.Position, text string)) {
	files := token.NewFileSet()
	err := filepath.WalkDir(dir, func(path string, _ fs.DirEntry, err error) error {
		if err != nil || !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go") {
			return err
		}
		source, err := os.ReadFile(path)
		if err != nil || !strings.Contains(string(source), "`muster ") {
			return err
		}
		file, err := parser.ParseFile(files, path, source, parser.SkipObjectResolution)
		ast.Inspect(file, func(n ast.Node) bool {
			text := foldString(n)
			found := strings.Contains(text, "`muster ")
			if found {
				visit(files.Position(n.Pos()), formatVerb.ReplaceAllString(text, computed))
			}
			return !found
		})
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
}

func foldString(n ast.Node) string {
	switch n := n.(type) {
	case *ast.BinaryExpr:
		return foldString(n.X) + foldString(n.Y)
	case *ast.BasicLit:
		if text, err := strconv.Unquote(n.Value); err == nil {
			return text
		}
	}
	return computed
}

func TestProblemsRecognizeTheImagesOfReleases(t *testing.T) {
	if want := apitypes.ReleaseRepository + ":"; problems.ReleaseImages != want {
		t.Errorf("got %q, want %q", problems.ReleaseImages, want)
	}
}

var computedRollout = regexp.MustCompile(`(rollout \w+) 1`)

// withRolloutKind fills in the argument that package rolloutclient computes.
func withRolloutKind(path, line string) string {
	if filepath.Base(filepath.Dir(path)) != "rolloutclient" {
		return line
	}
	return computedRollout.ReplaceAllString(line, "$1 upgrade")
}
