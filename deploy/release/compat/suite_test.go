package main

import (
	"fmt"
	"io"
	"strings"
	"testing"
)

func TestOnlyListedDifferencesAreAccepted(t *testing.T) {
	const (
		list        = `{"Output": "TestA\n"}`
		pass        = `{"Test": "TestA", "Action": "pass"}`
		packageFail = `{"Action": "fail"}`
		fail        = `{"Test": "TestA", "Action": "fail"}` + packageFail
		skip        = `{"Test": "TestA", "Action": "skip"}`
		leak        = `{"Output": "left behind: process 7\n"}`
	)
	listed := map[string]string{"TestA": "it was wrong"}
	for name, c := range map[string]struct {
		runs     []string
		accepted map[string]string
		ok       bool
		want     string
	}{
		"passes":           {[]string{list, pass}, nil, true, "1 of 1"},
		"fails once":       {[]string{list, fail, pass}, nil, true, "second attempt: TestA"},
		"accepted":         {[]string{list, fail}, listed, true, "it was wrong"},
		"fails twice":      {[]string{list, fail, fail}, nil, false, "does not pass"},
		"skipped":          {[]string{list, skip, skip}, nil, false, "does not pass"},
		"never starts":     {[]string{list, "", ""}, nil, false, "does not pass"},
		"outdated entry":   {[]string{list, pass}, listed, false, "remove it"},
		"accepted, leaks":  {[]string{list, leak + fail}, listed, false, "process 7"},
		"TestMain fails":   {[]string{list, pass + packageFail}, nil, false, "outside its tests"},
		"nothing selected": {[]string{""}, nil, false, "no test matches"},
	} {
		var out strings.Builder
		err := suite{accepted: c.accepted, out: &out, goTest: func(...string) (report, error) {
			events := c.runs[0]
			c.runs = c.runs[1:]
			return readReport(strings.NewReader(events), io.Discard)
		}}.check("", 1)
		if got := fmt.Sprint(&out, err); (err == nil) != c.ok || !strings.Contains(got, c.want) {
			t.Errorf("%s: got %q, want %q and success %v", name, got, c.want, c.ok)
		}
	}
}

func TestEveryDifferenceNeedsAReason(t *testing.T) {
	if _, err := parseDifferences(differences); err != nil {
		t.Error(err)
	}
	if _, err := parseDifferences("TestA \n"); err == nil {
		t.Error("an entry without a reason was accepted")
	}
}
