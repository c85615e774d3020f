package taskclient

import (
	"strings"
	"testing"

	"muster/offers/mesos"
	"muster/offers/mesos/master"
)

func TestFrameworksAreFoundByIDAndName(t *testing.T) {
	framework := func(id, name string) *master.Response_GetFrameworks_Framework {
		return &master.Response_GetFrameworks_Framework{FrameworkInfo: &mesos.FrameworkInfo{
			Id: &mesos.FrameworkID{Value: new(id)}, Name: new(name)}}
	}
	all := &master.Response_GetFrameworks{
		Frameworks:          []*master.Response_GetFrameworks_Framework{framework("ab-0000", "web"), framework("ab-0001", "db"), framework("cd-0010", "db")},
		CompletedFrameworks: []*master.Response_GetFrameworks_Framework{framework("ab-0002", "old")},
	}
	for text, want := range map[string]string{
		"ab-0000": "ab-0000", "cd": "cd-0010", "0001": "ab-0001", "web": "ab-0000", "old": "ab-0002",
		"db": "matches 2 frameworks: use one of ab-0001, cd-0010", "ab": "matches 3", "10": `framework "10" not found`, "": "not found",
	} {
		f, err := FindFramework(all, text, true)
		got := f.GetFrameworkInfo().GetId().GetValue()
		if err != nil {
			got = err.Error()
		}
		if !strings.Contains(got, want) {
			t.Errorf("%q is %s, want %s", text, got, want)
		}
	}
	if _, err := FindFramework(all, "old", false); err == nil {
		t.Error("a completed framework was returned when searching active frameworks")
	}
}
