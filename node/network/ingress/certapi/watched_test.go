package certapi

import (
	"testing"

	"muster/node/secrets"
	"muster/offers/registry"
)

type missingSecrets struct{}

func (missingSecrets) ValueForAdmin(string) ([]byte, error) { return nil, secrets.ErrUnknown }

func TestOnlySecretsOfRoutesWakeTheIngress(t *testing.T) {
	watched := &watchedSecrets{store: missingSecrets{}}
	if _, err := watched.ValueForAdmin("shop/tls"); err == nil {
		t.Fatal("the store's error was dropped")
	}
	for key, want := range map[string]bool{
		"secret/shop/tls": true, "keyring": true, "secret/shop/pw": false, "config/shop/tls": false,
	} {
		op := registry.UpdateEntriesOp(&registry.Entry{Store: new(secrets.StoreName), Key: &key, Value: []byte("{}")})
		if got := secrets.ChangesSecret(op, watched.wasRead); got != want {
			t.Errorf("%s: got %t, want %t", key, got, want)
		}
	}
}
