package nodesettings

import (
	"bytes"
	"context"
	"crypto/aes"
	"crypto/cipher"
	"errors"
	"reflect"
	"testing"
	"time"

	"muster/node/fleet/profile"
	"muster/node/fleet/waves"
	"muster/node/leader"
)

// fixedKey is a key whose bytes are all the same. The key 0 is locked.
type fixedKey byte

func (k fixedKey) RecordKey() (cipher.AEAD, error) {
	if k == 0 {
		return nil, errors.New("locked")
	}
	block, err := aes.NewCipher(bytes.Repeat([]byte{byte(k)}, 32))
	if err != nil {
		return nil, err
	}
	return cipher.NewGCMWithRandomNonce(block)
}

func (k fixedKey) EnsureRecordKey(context.Context, leader.Importance) (cipher.AEAD, error) {
	return k.RecordKey()
}

func (w *world) useKey(k fixedKey) {
	w.endTerm()
	w.feature.cfg.Terms.SetKeys(k)
	w.failOver()
}

func TestLockedKeyFreezesTheRollout(t *testing.T) {
	simulate(t, func(w *world) {
		w.useKey(1)
		w.call("PUT", `/profiles/p?rollout={"waves":[{"percent":20,"manual":true},{"percent":40,"manual":true}]}`,
			`{"values": {"executor_environment_variables": "{\"PASSWORD\":\"hunter2\"}"}}`)
		advance(time.Hour)
		w.check(w.act(waves.Promote))
		control := func() waves.Control {
			advance(time.Hour)
			v, err := w.feature.cfg.Rollouts.View(waves.Settings)
			w.check(err)
			return v.Control
		}
		want := control()
		w.useKey(0)
		if _, err := serve(w.feature.Routes(), "DELETE", profile.ProfilesPath+"/p", ""); err == nil {
			w.Error("a redacted profile was stored for a rollback")
		}
		w.useKey(1)
		if got := control(); got.Wave == 0 || !reflect.DeepEqual(got, want) {
			w.Errorf("got %+v, want %+v", got, want)
		}
	})
}

func TestNodesKeepTheirSettingsWhenTheKeyIsLost(t *testing.T) {
	simulate(t, func(w *world) {
		const body = `{"values": {"executor_environment_variables": "{\"PASSWORD\":\"hunter2\"}"}}`
		w.useKey(1)
		w.call("PUT", "/profiles/p", body)
		w.expect(5, "")
		w.useKey(2)
		w.expect(0, "a:diverged b:diverged c:diverged d:diverged e:diverged")
		w.call("PUT", "/profiles/p", body)
		w.expect(0, "")
	})
}
