package layering

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"path/filepath"
	"slices"
	"testing"
)

// skipHelper is the only file that may skip a test directly.
const skipHelper = "isolate/isolatetest/need.go"

// directSkips returns the lines of a test file that call Skip, Skipf or SkipNow. It ignores functions that take a
// *rapid.T, because there these methods only discard one generated input. If text is nil, the file is read from disk.
func directSkips(t *testing.T, file string, text any) (lines []int) {
	t.Helper()
	positions := token.NewFileSet()
	f, err := parser.ParseFile(positions, file, text, parser.SkipObjectResolution)
	if err != nil {
		t.Fatal(err)
	}
	ast.Inspect(f, func(n ast.Node) bool {
		switch n := n.(type) {
		case *ast.FuncDecl:
			return !takesRapidT(n.Type)
		case *ast.FuncLit:
			return !takesRapidT(n.Type)
		case *ast.CallExpr:
			if m, ok := n.Fun.(*ast.SelectorExpr); ok && slices.Contains([]string{"Skip", "Skipf", "SkipNow"}, m.Sel.Name) {
				lines = append(lines, positions.Position(n.Pos()).Line)
			}
		}
		return true
	})
	return lines
}

func takesRapidT(f *ast.FuncType) bool {
	return slices.ContainsFunc(f.Params.List, func(p *ast.Field) bool { return types.ExprString(p.Type) == "*rapid.T" })
}

func TestDirectSkipsAreFound(t *testing.T) {
	got := directSkips(t, "example_test.go", `package example
func TestExample(t *testing.T) {
	t.Skip("x")
	rapid.Check(t, func(t *rapid.T) { t.Skip() })
	t.Run("y", func(t *testing.T) { rig.t.SkipNow() })
	isolatetest.SkipUnless(t, false, "z") // not t.Skipf()
}`)
	if want := []int{3, 5}; !slices.Equal(got, want) {
		t.Errorf("found skips on lines %v, want %v", got, want)
	}
}

func TestSkipsUseTheHelper(t *testing.T) {
	for _, s := range sources(t) {
		if s.file == skipHelper || !s.test && !slices.Contains(s.imports, "testing") {
			continue
		}
		for _, line := range directSkips(t, filepath.Join(root, s.file), nil) {
			t.Errorf("%s:%d skips a test directly: use isolatetest.NeedRoot, Need or SkipUnless", s.file, line)
		}
	}
}
