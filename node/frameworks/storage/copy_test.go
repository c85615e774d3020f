package storage

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"maps"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"
)

func TestOnlyEnterAndLoadingAssignAPosition(t *testing.T) {
	files, err := filepath.Glob("*.go")
	if err != nil {
		t.Fatal(err)
	}
	writers := map[string]bool{}
	for _, name := range files {
		if strings.HasSuffix(name, "_test.go") {
			continue
		}
		file, err := parser.ParseFile(token.NewFileSet(), name, nil, 0)
		if err != nil {
			t.Fatal(err)
		}
		for _, decl := range file.Decls {
			if f, ok := decl.(*ast.FuncDecl); ok && writesPosition(f) {
				writers[f.Name.Name] = true
			}
		}
	}

	want := []string{"RecordLaunch", "enter", "loadCopy"} // RecordLaunch only preserves it
	if got := slices.Sorted(maps.Keys(writers)); !slices.Equal(got, want) {
		t.Errorf("the functions %q assign a copy's position, want only %q", got, want)
	}
}

// writesPosition reports whether a function sets the field position, or a part of it other than in a local position.
func writesPosition(f *ast.FuncDecl) (writes bool) {
	local := localPositions(f)
	check := func(target ast.Expr) {
		field, ok := target.(*ast.SelectorExpr)
		if ok && slices.Contains([]string{"position", "state", "trust"}, field.Sel.Name) {
			writes = writes || !local[types.ExprString(field.X)]
		}
	}
	ast.Inspect(f, func(n ast.Node) bool {
		switch n := n.(type) {
		case *ast.AssignStmt:
			for _, target := range n.Lhs {
				check(target)
			}
		case *ast.IncDecStmt:
			check(n.X)
		case *ast.UnaryExpr:
			if n.Op == token.AND {
				check(n.X)
			}
		case *ast.KeyValueExpr:
			writes = writes || types.ExprString(n.Key) == "position"
		}
		return true
	})
	return writes
}

// localPositions returns the variables that a function declares as a cell of the table, or as a live position.
func localPositions(f *ast.FuncDecl) map[string]bool {
	names := map[string]bool{}
	ast.Inspect(f, func(n ast.Node) bool {
		if s, ok := n.(*ast.AssignStmt); ok && s.Tok == token.DEFINE {
			if value := types.ExprString(s.Rhs[0]); value == "liveConfirmed" || strings.HasPrefix(value, "table[") {
				names[types.ExprString(s.Lhs[0])] = true
			}
		}
		return true
	})
	return names
}

func TestCopyExportsNoStateTrustOrGeneration(t *testing.T) {
	private := []reflect.Type{
		reflect.TypeFor[position](), reflect.TypeFor[state](), reflect.TypeFor[trust](), reflect.TypeFor[creation](),
	}
	for _, f := range reflect.VisibleFields(reflect.TypeFor[Copy]()) {
		isNamed := func(word string) bool { return strings.Contains(f.Name, word) }
		isPrivate := slices.Contains(private, f.Type) ||
			slices.ContainsFunc([]string{"Position", "State", "Trust", "Generation"}, isNamed)
		if f.IsExported() && isPrivate {
			t.Errorf("other packages can assign Copy.%s", f.Name)
		}
	}
}
