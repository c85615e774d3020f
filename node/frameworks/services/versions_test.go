package services

import (
	"fmt"
	"strings"
	"testing"
)

func (w *world) expectHistory(want string) {
	w.t.Helper()
	var got []string
	for _, v := range w.s.History("/web") {
		got = append(got, fmt.Sprint(v.Number, ":", v.Stable))
	}
	if text := strings.Join(got, " "); text != want {
		w.t.Errorf("got versions %s, want %s", text, want)
	}
}

func TestVersionIsStableUnlessItCrashesAfterItsDeployment(t *testing.T) {
	const offer = "> offer a cpus:4;mem:4096;ports:[31000-32000]\n"
	w := newWorld(t)
	w.play(`> run :: {"id":"/web","cmd":"good"}` + "\n" + offer)
	w.expectHistory("1:false")
	w.play("> is web#1 RUNNING\n" + `> change /web :: {"cmd":"bad"}` + "\n" + offer)
	w.play("> is web#2 RUNNING\n> wait 10s\n> is web#1 KILLED\n")
	w.expectHistory("2:true 1:true")
	w.play("> is web#2 FAILED\n")
	w.lead()
	w.expectHistory("2:false 1:true")
}

func TestVersionsKeepTheirNumbersWhenPruned(t *testing.T) {
	w := newWorld(t)
	for n := 1; n <= maxVersions+1; n++ {
		w.play(fmt.Sprintf(`> run :: {"id":"/web","cmd":"v%d","instances":0}`, n))
	}
	w.lead()
	history := w.s.History("/web")
	for _, v := range history {
		if v.App.Cmd != fmt.Sprint("v", v.Number) {
			t.Errorf("version %d has the command %s", v.Number, v.App.Cmd)
		}
	}
	if len(history) != maxVersions || history[0].Number != maxVersions+1 {
		t.Errorf("got %d versions up to number %d", len(history), history[0].Number)
	}
}
