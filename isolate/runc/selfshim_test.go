//go:build cgo

package runc_test

import (
	"testing"

	"muster/isolate/runc/shim"
)

func init() { asShim = shim.Main }

func TestOwnBinaryCanBeTheShim(t *testing.T) {
	b := newBench(t)
	b.cfg.Program = nil
	b.Driver = b.open()
	if exit, out := b.run(b.shell("echo hello; exit 3")); exit.Code != 3 || out != "hello\n" {
		t.Fatalf("unexpected exit %+v or output %q", exit, out)
	}
}
