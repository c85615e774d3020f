package main

import (
	"encoding/json"
	"errors"
	"os"
	"strings"
	"testing"
)

func TestBillListsShippedPackagesButNoBuildTools(t *testing.T) {
	b := newBill("1.0.0")
	self, err := os.Executable()
	if err := errors.Join(err, b.addBinary(self), b.addWebUI("../../../node/api/ui/web/package-lock.json")); err != nil {
		t.Fatal(err)
	}
	text, err := json.Marshal(b.document())
	if err != nil {
		t.Fatal(err)
	}
	for part, want := range map[string]bool{
		`"purl":"pkg:golang/stdlib@1.`: true, `"purl":"pkg:npm/%40xterm/xterm@`: true, "SHA-256": true, "esbuild": false,
	} {
		if got := strings.Contains(string(text), part); got != want {
			t.Errorf("the bill contains %s: got %v, want %v", part, got, want)
		}
	}
	if b.addBinary("doc.go") == nil {
		t.Error("a file without build information was accepted")
	}
}
