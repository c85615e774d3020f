package jobs

import (
	"slices"
	"strings"
	"testing"

	"muster/offers/mesos"
)

func TestRunKeepsItsParametersAcrossFailoverAndUpdate(t *testing.T) {
	w := newWorld(t, jobJSON("a", `"parameters":{"A":{},"B":{"default":"old"}}`))
	w.agents = nil
	_, err := w.s.Start(w.now, "a", map[string]string{"A": "given"})
	w.check(err)
	w.replace(jobJSON("a", `"parameters":{"B":{"default":"new"}}`))
	w.agents = []string{"a"}
	if w.failOver(); len(w.launched) != 1 {
		t.Fatalf("got %d tasks, want 1", len(w.launched))
	}
	env := w.launched[0].GetCommand().GetEnvironment().GetVariables()
	for _, want := range []string{"A=given", "B=old"} {
		matches := func(v *mesos.Environment_Variable) bool { return v.GetName()+"="+v.GetValue() == want }
		if !slices.ContainsFunc(env, matches) {
			t.Errorf("the task lacks %s: %v", want, env)
		}
	}
}

func TestParameterNameHasAtMost128Characters(t *testing.T) {
	for length, valid := range map[int]bool{0: false, 128: true, 129: false} {
		spec := Spec{Parameters: map[string]Parameter{strings.Repeat("A", length): {}}}
		if err := spec.checkParameters(); (err == nil) != valid {
			t.Errorf("%d characters: %v", length, err)
		}
	}
}

func FuzzParseStart(f *testing.F) {
	f.Add([]byte(`{"parameters":{"A":"1"}}`))
	spec := Spec{Parameters: map[string]Parameter{"A": {}}}
	f.Fuzz(func(t *testing.T, body []byte) {
		values, err := ParseStart(body)
		if _, given := values["A"]; err == nil && spec.checkValues(values) == nil && (!given || len(values) != 1) {
			t.Errorf("accepted %q, want exactly the declared parameter", values)
		}
	})
}
