package layering

import (
	"go/ast"
	"go/parser"
	"go/token"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// flowsPage is the manual page that documents call paths through the code. The page names functions by folder, receiver
// and name.
const flowsPage = root + "/deploy/docs/reference/flows.md"

var function = regexp.MustCompile(`\b((?:offers|consensus|p2p|isolate|telemetry|node|cmd)[a-z0-9/]*)\.((?:[A-Za-z][A-Za-z0-9]*\.)?[A-Za-z][A-Za-z0-9]*)\b`)

func TestFunctionsInFlowsPageExist(t *testing.T) {
	page, err := os.ReadFile(flowsPage)
	if err != nil {
		t.Fatal(err)
	}
	named := 0
	declared := map[string][]string{}
	for _, f := range function.FindAllStringSubmatch(string(page), -1) {
		dir, name := f[1], f[2]
		if name == "md" {
			continue
		}
		if declared[dir] == nil {
			declared[dir] = functionsOf(t, dir)
		}
		if !slices.Contains(declared[dir], name) {
			t.Errorf("%s mentions %s, which is not declared in %s", filepath.Base(flowsPage), name, dir)
		}
		named++
	}
	if named < 40 {
		t.Errorf("%s mentions only %d functions, want at least 40", filepath.Base(flowsPage), named)
	}
}

// functionsOf lists the functions that a folder declares. Methods have the form Receiver.Name.
func functionsOf(t *testing.T, dir string) []string {
	t.Helper()
	files, err := filepath.Glob(filepath.Join(root, dir, "*.go"))
	if err != nil || len(files) == 0 {
		t.Errorf("no Go files in %s, %v", dir, err)
	}
	names := []string{""} // a non-nil result marks the folder as already read
	for _, file := range files {
		if strings.HasSuffix(file, "_test.go") {
			continue
		}
		parsed, err := parser.ParseFile(token.NewFileSet(), file, nil, parser.SkipObjectResolution)
		if err != nil {
			t.Fatal(err)
		}
		for _, d := range parsed.Decls {
			if f, ok := d.(*ast.FuncDecl); ok {
				names = append(names, receiver(f)+f.Name.Name)
			}
		}
	}
	return names
}

func receiver(f *ast.FuncDecl) string {
	if f.Recv == nil {
		return ""
	}
	kind := f.Recv.List[0].Type
	if p, ok := kind.(*ast.StarExpr); ok {
		kind = p.X
	}
	switch g := kind.(type) {
	case *ast.IndexExpr:
		kind = g.X
	case *ast.IndexListExpr:
		kind = g.X
	}
	return kind.(*ast.Ident).Name + "."
}
