package object

import (
	"slices"
	"testing"
)

func TestOnlyTolerationsOfAStoppedNodeLoseTheirTimeLimit(t *testing.T) {
	want := []Toleration{
		{Key: "node.kubernetes.io/not-ready", Operator: "Exists", Effect: "NoExecute"},
		{Key: "node.kubernetes.io/unreachable", Operator: "Exists", Effect: "NoExecute"},
		{Key: "spot", Value: "true", Effect: "NoExecute", Seconds: new(int64(60))},
	}
	p := &Pod{Spec: PodSpec{Tolerations: slices.Clone(want)}}
	if _, changed := p.UnlimitedNodeTolerations(); changed {
		t.Error("unlimited tolerations were changed")
	}
	p.Spec.Tolerations[0].Seconds, p.Spec.Tolerations[1].Seconds = new(int64(300)), new(int64(300))
	if got, changed := p.UnlimitedNodeTolerations(); !changed || !slices.Equal(got, want) {
		t.Errorf("got %+v, %t", got, changed)
	}
}
