package embedded

import (
	"errors"
	"testing"
)

func TestShimReturnsBinaryFallbackOrError(t *testing.T) {
	program, err := Shim()
	var begin [4]byte
	if program != nil {
		if _, err := program.ReadAt(begin[:], 0); err != nil {
			t.Fatal(err)
		}
	}
	switch {
	case errors.Is(err, ErrNoShim) && !linked:
	case err == nil && program == nil && linked:
	case err == nil && string(begin[:]) == "\x7fELF":
	default:
		t.Fatalf("embedded binary starts with unexpected bytes %q, %v", begin, err)
	}
}
