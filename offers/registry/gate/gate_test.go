package gate

import (
	"slices"
	"testing"
)

type embedded struct {
	Role string `json:"role" since:"2!=*"`
}

type sample struct {
	embedded
	Plain    int                `json:"plain"`
	Harmless int                `json:"harmless" since:"0"`
	Steps    []string           `json:"steps" since:"3,agent"`
	Mode     string             `json:"mode" since:"1=a 4=b"`
	Members  map[string]*sample `json:"members"`
	Cache    *sample            `json:"-"`
}

func TestNeeds(t *testing.T) {
	steps := []string{"x"}
	for _, test := range []struct {
		value         sample
		quorum, agent Requirement
	}{
		{value: sample{embedded: embedded{"*"}, Plain: 1, Harmless: 1, Steps: []string{}, Mode: "c"}},
		{value: sample{Cache: &sample{Mode: "b"}, Members: map[string]*sample{"x": nil}}},
		{value: sample{embedded: embedded{"web"}, Mode: "a"}, quorum: Requirement{V2, "role"}},
		{sample{Steps: steps, Mode: "B"}, Requirement{V4, "mode"}, Requirement{V3, "steps"}},
		{value: sample{Members: map[string]*sample{"x": {Mode: "a"}}}, quorum: Requirement{V1, "members.mode"}},
	} {
		if quorum, agent := QuorumRequirement(test.value), AgentRequirement(&test.value); quorum != test.quorum ||
			agent != test.agent {
			t.Errorf("%+v: got %v and %v, want %v and %v", test.value, quorum, agent, test.quorum, test.agent)
		}
	}
}

func TestUntagged(t *testing.T) {
	got, err := Untagged(sample{})
	if want := []string{"gate.sample.plain", "gate.sample.members"}; err != nil || !slices.Equal(got, want) {
		t.Errorf("got %q, %v, want %q", got, err, want)
	}
}

func TestInvalidTagsAreRejected(t *testing.T) {
	for _, tag := range []string{"x", "99", "-1", "4,agnet", "4=a,agnet", "4,agent=a"} {
		if _, err := parseTag(tag); err == nil {
			t.Errorf("%q was accepted", tag)
		}
	}
}

type undecoded struct{}

func (undecoded) RequiredFormat() Requirement { return Requirement{V3, "raw"} }

func TestOpaqueValueReportsItsOwnNeed(t *testing.T) {
	if got := QuorumRequirement([]undecoded{{}}); got.Format != V3 {
		t.Errorf("got %+v, want format 3", got)
	}
}
