package projects

import (
	"encoding/json"
	"strings"
	"testing"

	"muster/offers/extension/composelabel"
)

func TestInvalidSubmissionNamesTheField(t *testing.T) {
	valid := string(encode(application(1, "", "")))
	for edit, want := range map[[2]string]string{
		{`"/shop/web"`, `"/bank/web"`}:                           "/units(2)/definition/id",
		{`"/shop/web"`, `"/shop/a/web"`}:                         "/units(2)/definition/id",
		{`"/shop/web"`, `"/shop/worker"`}:                        "defined twice",
		{`"/shop/web"`, `"/shop/plain"`}:                         "does not belong to the project",
		{`"shop.migrate"`, `"bank.migrate"`}:                     "/units(0)/definition/id",
		{`project":"shop"`, `project":"bank"`}:                   "/units(0)/definition/labels",
		{`"instances":1`, `"apps":[]`}:                           "groups or pods",
		{`"one-time"`, `"cron"`}:                                 "/units(0)/kind",
		{`"name":"worker"`, `"name":"web"`}:                      "/units(2)/needs(0)/name",
		{`"name":"/shop/conf"`, `"name":"/bank/conf"`}:           "/items(0)",
		{`"version":1`, `"version":99`}:                          "version 99 of the config",
		{`{"units"`, `{"remove":["/shop/plain"],"units"`}:        "/remove(0)",
		{`{"units"`, `{"message":"a\u001b[2Jb","units"`}:         "/message",
		{`{"units"`, `{"stopTimeout":-1,"units"`}:                "/stopTimeout",
		{`"kind":"service"`, `"onFailure":"x","kind":"service"`}: "/units(1)/onFailure",
	} {
		w := newWorld(t)
		w.put(w.decodeApp(json.RawMessage(`{"id": "/shop/plain"}`)))
		var sub Submission
		w.must(json.Unmarshal([]byte(strings.Replace(valid, edit[0], edit[1], 1)), &sub))
		_, err := w.trySubmit(sub, Request{})
		w.expectError(err, want)
		if len(w.entries) > 0 {
			t.Errorf("%s: the rejected submission has been stored", edit[1])
		}
	}
}

func TestProjectNames(t *testing.T) {
	for name, isValid := range map[string]bool{
		"blog": true, "team-a/my_blog": true, "": false, "/blog": false, "a//b": false, "a/../b": false, "Blog": false,
		"a#b/c": false, "a/": false,
	} {
		if err := CheckName(name); (err == nil) != isValid {
			t.Errorf("%q: got %v", name, err)
		}
	}
}

// Deployed jobs have these digests. A different one would run every migration again.
func TestJobDigestIsStableAndIgnoresNetworks(t *testing.T) {
	for text, want := range map[string]string{
		`{"id":"a.b","labels":{},"run":{"cpus":0.05,"networks":[{"mode":"host"}]}}`:                 "bfb08b9370f711ef",
		`{"id":"a.b","labels":{"muster.compose.items":"config:/a/c,secret:/a/s"},"run":{"mem":64}}`: "18eade7163a2b538",
	} {
		fields := decodeObject(json.RawMessage(text))
		fields["labels"].(map[string]any)[composelabel.Networks] = "back"
		versions := map[string]int{"config:/a/c": 3, "secret:/a/s": 1}
		if got := JobDigest(fields, func(key string) int { return versions[key] }); got != want {
			t.Errorf("%s: got %s, want %s", text, got, want)
		}
	}
}

func FuzzSubmission(f *testing.F) {
	f.Add([]byte(encode(application(2, "", ""))))
	f.Add([]byte(`{"units": [{"kind": "job", "definition": null}, {"kind": "service"}]}`))
	malformed := service("new", "", `"expose": 1, "container": [],`)
	f.Add([]byte(encode(Submission{Units: []Unit{malformed}, Remove: []string{"/shop/web"}})))
	f.Fuzz(func(t *testing.T, text []byte) {
		var sub Submission
		if json.Unmarshal(text, &sub) != nil {
			return
		}
		w := running(t)
		proposal, err := w.p.Prepare(w.c, sub)
		if err != nil {
			return
		}
		w.p.Plan(w.now, w.c, Request{}, proposal, nil)
		if writes := w.p.TakeWrites(); len(writes) > 0 {
			t.Errorf("a plan has changed %d entries", len(writes))
		}
	})
}
