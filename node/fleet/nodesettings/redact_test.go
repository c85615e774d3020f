package nodesettings

import (
	"fmt"
	"reflect"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"muster/node/feature/featuretest"
	"muster/node/fleet/profile"
	"muster/node/fleet/waves"
	"muster/offers/registry"
)

func (w *world) useKey(k featuretest.Key) {
	w.endTerm()
	w.feature.cfg.Terms.SetKeys(k)
	w.failOver()
}

func TestLockedKeyFreezesTheRollout(t *testing.T) {
	simulate(t, func(w *world) {
		w.useKey(1)
		w.call("PUT", `/profiles/p?rollout={"waves":[{"percent":20,"manual":true},{"percent":40,"manual":true}]}`,
			`{"values": {"executor_environment_variables": "{\"PASSWORD\":\"hunter2\"}"}}`)
		synctest.Sleep(time.Hour)
		w.check(w.act(waves.Promote))
		control := func() waves.Control {
			synctest.Sleep(time.Hour)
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
		w.expect(5, "") // the salt was lost too
	})
}

func TestStoredDigestsConfirmNoGuessOfAPassword(t *testing.T) {
	simulate(t, func(w *world) {
		const key = "executor_environment_variables"
		set := func(text string, restarts int) {
			w.call("PUT", "/profiles/p", fmt.Sprintf(`{"values": {%q: %q}}`, key, text))
			w.expect(restarts, "")
		}
		revealed := func(text string) (found bool) {
			w.feature.cfg.Terms.Read(func(s *registry.State) {
				snapshot, err := s.Encode()
				w.check(err)
				digest := profile.Values{key: {Text: text, Profile: "p"}}.Digest()
				found = strings.Contains(string(snapshot), digest) || strings.Contains(string(snapshot), "salts")
			})
			return found
		}
		const earlier = `{"PASSWORD":"0"}`
		set(earlier, 5)
		w.useKey(1)
		if set(earlier, 0); !revealed(earlier) {
			w.Error("the digest differs from that of earlier releases")
		}
		for _, text := range []string{`{"PASSWORD":"1"}`, `{"PASSWORD":"2"}`} {
			set(text, 5)
			if set(text, 0); revealed(text) {
				w.Errorf("a snapshot confirms %s", text)
			}
		}
		if list, err := w.feature.serveList(nil); err != nil || list.([]profile.Profile)[0].Salts != nil {
			w.Errorf("the API returns %v, %v", list, err)
		}
	})
}
