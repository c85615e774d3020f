package layering

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// transferImports lists the standard packages that the volume worker may import in addition to the pure ones.
var transferImports = []string{"context", "io", "log/slog", "sync", "sync/atomic"}

// runtimeNames lists the identifiers whose job transfer.Runtime does.
var runtimeNames = []string{
	"time.Now", "time.Since", "time.Until", "time.Sleep", "time.After", "time.AfterFunc", "time.Tick", "time.NewTimer",
	"time.NewTicker", "context.WithTimeout", "context.WithTimeoutCause", "context.WithDeadline", "context.AfterFunc",
	"io.Pipe", "sync.WaitGroup", "sync.Cond", "sync.NewCond",
}

// The simulation can run the volume worker only if that gets time, concurrency and randomness from its Runtime.
func TestVolumeWorkerBlocksOnlyInItsRuntime(t *testing.T) {
	checked := 0
	for _, s := range sources(t) {
		if s.dir != "node/frameworks/storage/transfer" || s.test {
			continue
		}
		checked++
		for _, i := range s.imports {
			allowed := strings.HasPrefix(i, "muster/") || slices.Contains(pure, i) || slices.Contains(transferImports, i)
			if !allowed || i == "math/rand/v2" || i == "muster/isolate/lib/backoff" {
				t.Errorf("%s imports %s: use transfer.Runtime or transfer.Network", s.file, i)
			}
		}

		positions := token.NewFileSet()
		f, err := parser.ParseFile(positions, filepath.Join(root, s.file), nil, parser.SkipObjectResolution)
		if err != nil {
			t.Fatal(err)
		}
		definesSignal := path.Base(s.file) == "runtime.go"
		ast.Inspect(f, func(n ast.Node) bool {
			if bypassesRuntime(n) || (usesChannel(n) && !definesSignal) {
				t.Errorf("%s:%d bypasses transfer.Runtime", s.file, positions.Position(n.Pos()).Line)
			}
			return true
		})
	}
	if checked == 0 {
		t.Error("the volume worker has moved: update this test")
	}
}

func bypassesRuntime(n ast.Node) bool {
	if name, ok := n.(*ast.SelectorExpr); ok {
		return slices.Contains(runtimeNames, types.ExprString(name))
	}
	_, startsGoroutine := n.(*ast.GoStmt)
	return startsGoroutine
}

func usesChannel(n ast.Node) bool {
	switch n := n.(type) {
	case *ast.SelectStmt, *ast.SendStmt, *ast.ChanType:
		return true
	case *ast.UnaryExpr:
		return n.Op == token.ARROW
	}
	return false
}
