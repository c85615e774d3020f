package layering

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
)

const warningsPage = "deploy/docs/reference/warnings.md"

// warningSources matches the files of the commands that deploy, delete or restore, and of the APIs that they call.
var warningSources = regexp.MustCompile(`^(cmd/muster/(compose|deffile|desired|image|imageclient|job|kubernetes|` +
	`nodewarnings|secret|service|serviceclient|snapshots|tasks|volume|volumeclient)/|` +
	`cmd/muster/cluster/(effects|leave|leavevolumes|members|removal|replace|volumewarning)\.go|` +
	`cmd/muster/daemon/snapshot\.go|node/secrets/change\.go|node/problems/nodewarnings\.go|` +
	`node/frameworks/(definition|jobs|placement|services|storage)/)`)

// warningFragments lists the texts that are no warnings by themselves. Another test checks Compose's ignored keys.
var warningFragments = []string{
	"; did you mean %s?", "no node reported its digest", "is ignored: %s", "and at least %d more",
	"ask an admin, who sees the remedy in the list of problems",
	"it started empty, because %s could not be checked for earlier backups", // the status of a volume from 0.7.0
}

var (
	printsWarning   = regexp.MustCompile(`(^|\.)(warn(f|At|Once)?|require)$`)
	holdsWarnings   = regexp.MustCompile(`(?i)warnings?$|^texts$`)
	warningPrefix   = regexp.MustCompile(`(?i)^(muster: )?warning: `)
	hasSeveralWords = regexp.MustCompile(`[a-z]{2,} [a-z]{2,}`)
	quotedText      = regexp.MustCompile(`"([^"]+)"`)
)

// constantText returns the value of a string literal or a concatenation. Other operands become %s.
func constantText(n ast.Node) (text string, isText bool) {
	switch n := n.(type) {
	case *ast.BasicLit:
		if text, err := strconv.Unquote(n.Value); err == nil && n.Kind == token.STRING {
			return text, true
		}
	case *ast.BinaryExpr:
		left, leftIsText := constantText(n.X)
		right, rightIsText := constantText(n.Y)
		if n.Op == token.ADD && (leftIsText || rightIsText) {
			return left + right, true
		}
	}
	return "%s", false
}

// sentencesIn returns the constant texts of several words below a node.
func sentencesIn(root ast.Node) (texts []string) {
	ast.Inspect(root, func(n ast.Node) bool {
		text, isText := constantText(n)
		if isText && hasSeveralWords.MatchString(text) {
			texts = append(texts, text)
		}
		return !isText
	})
	return texts
}

// warningsIn returns the texts that a file prints, stores or returns as warnings. It relies on the names of functions
// and variables, and so misses a text that reaches them through a variable with another name.
func warningsIn(f *ast.File) (texts []string) {
	ast.Inspect(f, func(n ast.Node) bool {
		isWarning := false
		switch n := n.(type) {
		case *ast.CallExpr:
			isWarning = printsWarning.MatchString(types.ExprString(n.Fun))
		case *ast.AssignStmt:
			isWarning = holdsWarnings.MatchString(types.ExprString(n.Lhs[0]))
		case *ast.FuncDecl:
			isWarning = n.Type.Results != nil && holdsWarnings.MatchString(n.Name.Name)
		default:
			text, _ := constantText(n)
			isWarning = warningPrefix.MatchString(text)
		}
		if isWarning {
			texts = append(texts, sentencesIn(n)...)
		}
		return !isWarning
	})
	return texts
}

// documentedWarnings returns the quoted texts in the first column of the page's tables.
func documentedWarnings(t *testing.T) (quotes []string) {
	page, err := os.ReadFile(filepath.Join(root, warningsPage))
	if err != nil {
		t.Fatal(err)
	}
	for line := range strings.Lines(string(page)) {
		if row, isRow := strings.CutPrefix(line, "| "); isRow {
			cell, _, _ := strings.Cut(row, " | ")
			for _, match := range quotedText.FindAllStringSubmatch(cell, -1) {
				quotes = append(quotes, match[1])
			}
		}
	}
	return quotes
}

// isQuoted reports whether text has each part of a quote. An ellipsis separates the parts.
func isQuoted(text, quote string) bool {
	for part := range strings.SplitSeq(quote, "…") {
		if !strings.Contains(text, strings.TrimSpace(part)) {
			return false
		}
	}
	return true
}

func TestManualListsEveryWarning(t *testing.T) {
	quotes := documentedWarnings(t)
	var sentences []string
	found := 0
	for _, s := range sources(t) {
		if s.test || !warningSources.MatchString(s.file) {
			continue
		}
		f, err := parser.ParseFile(token.NewFileSet(), filepath.Join(root, s.file), nil, parser.SkipObjectResolution)
		if err != nil {
			t.Fatal(err)
		}

		sentences = append(sentences, sentencesIn(f)...)
		for _, text := range warningsIn(f) {
			if slices.Contains(warningFragments, text) {
				continue
			}
			found++
			if !slices.ContainsFunc(quotes, func(quote string) bool { return isQuoted(text, quote) }) {
				t.Errorf("%s warns %q: fail instead, or say in %s why ignoring it is safe", s.file, text, warningsPage)
			}
		}
	}
	if found < 100 {
		t.Errorf("found only %d warnings, want at least 100", found)
	}

	for _, quote := range quotes {
		if !slices.ContainsFunc(sentences, func(text string) bool { return isQuoted(text, quote) }) {
			t.Errorf("%s lists %q, which no command prints", warningsPage, quote)
		}
	}
}
