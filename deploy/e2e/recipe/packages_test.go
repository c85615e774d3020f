package recipe

import (
	"slices"
	"strings"
	"testing"

	"muster/deploy/e2e"
)

func TestPackageIndexResolvesDependencies(t *testing.T) {
	index := parsePackageIndex(strings.ReplaceAll(`
Package: app;Version: 1;Depends: lib:any (>= 1), missing | httpd, other | lib, perl-base
Package: lib;Version: 1;Pre-Depends: app
Package: other;Version: 1
Package: nginx;Version: 1;Provides: httpd (= 1)
Package: perl;Version: 1
Package: perl-base;Version: 1;Depends: other`, ";", "\n"))
	got, err := index.resolve([]string{"app", "perl"}, []string{"perl*"})
	e2e.NoError(t, err)
	if want := []string{"app", "lib", "nginx", "perl"}; !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
	if _, err := index.resolve([]string{"missing"}, nil); err == nil {
		t.Error("an unknown package was accepted")
	}
}
