package files

import (
	"strings"
	"testing"
)

func FuzzParseTarget(f *testing.F) {
	for _, s := range []string{"/frameworks/F/executors/E/runs/latest/a/../b", "/master/log", "//frameworks/x/executors/y/runs/z", "\x00", "../frameworks/F/executors/E/runs/R/../.."} {
		f.Add(s)
	}
	f.Fuzz(func(t *testing.T, name string) {
		target, ok := parseTarget(name)
		if !ok || target.log {
			return
		}
		for _, part := range append(strings.Split(target.inside, "/"), target.framework, target.executor, target.run) {
			if part == ".." || part == "" || strings.ContainsRune(part, 0) {
				t.Fatalf("path %q was parsed as %+v, which has an unsafe component", name, target)
			}
		}
		if strings.HasPrefix(target.inside, "/") || strings.Contains(target.framework+target.executor+target.run, "/") {
			t.Fatalf("path %q was parsed as %+v, which has an unexpected slash", name, target)
		}
	})
}
