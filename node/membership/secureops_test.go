package membership

import (
	"testing"

	"muster/offers/registry"
)

func TestSecureOpsRevokeTokensFirst(t *testing.T) {
	s := registry.NewState()
	replace, _ := ReplaceFoundingToken(make([]byte, 32))
	if err := s.Apply(replace[1]); err != nil {
		t.Fatal(err)
	}
	for _, op := range SecureOps(s) {
		if err := s.Apply(op); err != nil || s.Secured() && len(s.Tokens()) > 0 {
			t.Fatalf("after %v: error %v, tokens %v", op, err, s.Tokens())
		}
	}
}
