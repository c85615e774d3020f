package jobs

import (
	"fmt"
	"strings"
	"testing"

	"muster/offers/extension/composelabel"
	"muster/offers/extension/tasklabel"
)

func TestJobsAreBatchByDefault(t *testing.T) {
	inCompose := strings.Replace(jobJSON("a", `"count":1`), "{", `{"labels":{"`+composelabel.Service+`":"a"},`, 1)
	for _, c := range []struct {
		job  string
		want string
	}{
		{jobJSON("a", `"count":1`), "batch"},
		{jobJSON("a", `"cpuClass":"service"`), "service"},
		{jobJSON("a", `"cpuClass":"batch"`), "batch"},
		{jobJSON("a", `"revocable":true`), ""},
		{inCompose, ""},
	} {
		w := newWorld(t, c.job)
		w.start("a")
		w.settle()
		w.offerRevocable()
		if len(w.launched) != 1 {
			t.Fatalf("%+v: got %d tasks, want 1", c, len(w.launched))
		}
		if got := tasklabel.Value(w.launched[0].GetLabels(), tasklabel.CPUClass); got != c.want {
			t.Errorf("%+v: got the class %q", c, got)
		}
		if got := w.s.EffectiveTemplates()["a"].CPUClass; got != c.want {
			t.Errorf("%+v: the template has the class %q", c, got)
		}
	}
}

func TestInvalidCPUClassIsRejected(t *testing.T) {
	for fields, want := range map[string]string{
		`"cpuClass":"idle"`:                   "idle",
		`"cpuClass":"batch","revocable":true`: "revocable",
	} {
		_, err := ParseJob([]byte(jobJSON("a", fields)))
		if got := fmt.Sprint(err); !strings.Contains(got, "/run/cpuClass") || !strings.Contains(got, want) {
			t.Errorf("%s: got %v, want an error with /run/cpuClass and %s", fields, err, want)
		}
	}
}
