package nodesettings

import (
	"bytes"
	"context"
	"crypto/aes"
	"crypto/cipher"
	"testing"

	"muster/node/leader"
)

// fixedKey is a key whose bytes are all the same.
type fixedKey byte

func (k fixedKey) RecordKey() (cipher.AEAD, error) {
	block, err := aes.NewCipher(bytes.Repeat([]byte{byte(k)}, 32))
	if err != nil {
		return nil, err
	}
	return cipher.NewGCMWithRandomNonce(block)
}

func (k fixedKey) EnsureRecordKey(context.Context, leader.Importance) (cipher.AEAD, error) {
	return k.RecordKey()
}

func TestNodesKeepTheirSettingsWhenTheKeyIsLost(t *testing.T) {
	simulate(t, func(w *world) {
		useKey := func(k fixedKey) {
			w.endTerm()
			w.feature.cfg.Terms.SetKeys(k)
			w.failOver()
		}
		const body = `{"values": {"executor_environment_variables": "{\"PASSWORD\":\"hunter2\"}"}}`
		useKey(1)
		w.call("PUT", "/profiles/p", body)
		w.expect(5, "")
		useKey(2)
		w.expect(0, "a:diverged b:diverged c:diverged d:diverged e:diverged")
		w.call("PUT", "/profiles/p", body)
		w.expect(0, "")
	})
}
