package gate

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
)

type embedded struct {
	Role string `json:"role" since:"8"`
}

type sample struct {
	embedded
	Plain    int                `json:"plain"`
	Harmless int                `json:"harmless" since:"8,optional"`
	Steps    []string           `json:"steps" since:"8"`
	Modes    []string           `json:"modes" since:"8=b"`
	Members  map[string]*sample `json:"members"`
	Cache    *sample            `json:"-"`
}

func TestCheckNamesTheNewField(t *testing.T) {
	for _, test := range []struct {
		value sample
		field string
	}{
		{value: sample{Plain: 1, Harmless: 1, Steps: []string{}, Modes: []string{"a"}}},
		{value: sample{Cache: &sample{Steps: []string{"x"}}, Members: map[string]*sample{"x": nil}}},
		{sample{embedded: embedded{"web"}}, "role"},
		{sample{Steps: []string{"x"}}, "steps"},
		{sample{Modes: []string{"a", "B"}}, "modes"},
		{sample{Members: map[string]*sample{"x": {}, "y": {Steps: []string{"x"}}}}, "members.steps"},
	} {
		err := Check(&test.value)
		if test.field == "" && err == nil {
			continue
		}
		if !errors.Is(err, ErrUnfinished) || !strings.Contains(err.Error(), fmt.Sprintf("%q", test.field)) {
			t.Errorf("%+v: got %v, want the field %q", test.value, err, test.field)
		}
	}
}

func TestUntaggedListsTheFieldsThatThePreviousReleaseMustKnow(t *testing.T) {
	want := []string{"gate.sample.plain", "gate.sample.modes", "gate.sample.members"}
	if got := Untagged(sample{}); !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestOnlyTagsOfTheCurrentFormatAreValid(t *testing.T) {
	current := fmt.Sprint(Current)
	for _, tag := range []string{"x", "0", fmt.Sprint(Previous), fmt.Sprint(Current + 1), current + ",agent", current + "=a,b"} {
		if ValidateTag(tag) == nil {
			t.Errorf("%q was accepted", tag)
		}
	}
}
