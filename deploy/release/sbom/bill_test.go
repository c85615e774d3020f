package main

import (
	"encoding/json"
	"errors"
	"os"
	"regexp"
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

// The expected value is that of Python's uuid.uuid5(uuid.NAMESPACE_URL, "muster").
func TestContentUUIDIsVersion5(t *testing.T) {
	const want = "dfd8d305-8554-5d0f-8e33-4823bae1d094"
	if got := contentUUID([]byte("muster")).String(); got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

func TestSerialNumberDependsOnlyOnTheContent(t *testing.T) {
	serial := func(glibc string) string {
		b := newBill("1.0.0")
		b.add(releaseRef, library("generic", "glibc", glibc))
		number, _ := b.document().(map[string]any)["serialNumber"].(string)
		return number
	}
	valid := regexp.MustCompile(`^urn:uuid:[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}$`)
	first, again, other := serial("2.36"), serial("2.36"), serial("2.37")
	if !valid.MatchString(first) || first != again || first == other {
		t.Errorf("got %q and %q for one bill, and %q for another", first, again, other)
	}
}
