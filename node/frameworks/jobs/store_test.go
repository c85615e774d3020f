package jobs

import (
	"slices"
	"strings"
	"testing"
	"time"

	"muster/node/secrets/catalog"
)

func storedJob(id, run, schedules string) []byte {
	return []byte(`{"job":` + jobJSON(id, `"maxLaunchDelay":3600,"restart":{"policy":"NEVER"}`+run) +
		`,"schedules":[` + schedules + `]}`)
}

func storedSchedule(cron, zone string) string {
	return `{"id":"s","cron":"` + cron + `","timezone":"` + zone +
		`","startingDeadlineSeconds":900,"concurrencyPolicy":"ALLOW","enabled":true}`
}

func TestUnusableJobIsQuarantinedAlone(t *testing.T) {
	long := strings.Repeat("x", 300)
	for _, c := range []struct {
		id     string
		stored []byte
		reason string
	}{
		{"bad", []byte(`{"job":`), "cannot be decoded"},
		{"bad", []byte(`{}`), "cannot be decoded"},
		{"bad", []byte(`{"job":{"id":"bad","run":{"cpus":"1"}}}`), "cannot be decoded"},
		{"bad", storedJob("bad", "", storedSchedule("* * * * *", "Mars/Olympus")), `unknown time zone "Mars/Olympus"`},
		{"bad", storedJob("bad", "", storedSchedule("0 0 30 2 * 2028", "UTC")), "matches no date"},
		{"bad", storedJob("bad", `,"volumes":[{"containerPath":"d","persistent":{"size":1}}]`, ""), "persistent"},
		{"bad", storedJob("bad", `,"docker":{"image":"x","parameters":[{"key":"name","value":"n"}]}`, ""),
			"cannot be launched"},
		{long, storedJob(long, "", ""), "the limit is 202"},
	} {
		w := newWorld(t, minutely)
		w.entries[jobPrefix+c.id] = c.stored
		w.failOver()
		problems := w.s.Problems()
		if len(problems) != 1 || problems[0].ID != c.id || !strings.Contains(problems[0].Reason, c.reason) ||
			w.view(c.id).Problem != problems[0].Reason {
			t.Errorf("%s: got problems %+v, want one with the reason %q", c.stored, problems, c.reason)
			continue
		}
		if r := w.start(c.id); r.Status() != Failed || !strings.Contains(r.Message, c.reason) {
			t.Errorf("%s: got run %+v, want it to fail with the reason %q", c.stored, r, c.reason)
		}
		w.pass(time.Minute)
		w.expect("a", counts{runs: 1, tasks: 1})

		if c.id == long {
			_, err := w.s.Delete(w.now, c.id, false)
			w.check(err)
		} else {
			w.replace(jobJSON(c.id, ""))
			w.start(c.id)
			w.expect(c.id, counts{runs: 1, tasks: 1, failed: 1})
		}
		if problems := w.s.Problems(); len(problems) > 0 {
			t.Errorf("%s: Problems() = %+v, want none", c.stored, problems)
		}
	}
}

func TestQuarantineLeavesRunningTasksAlone(t *testing.T) {
	w := newWorld(t, minutely)
	w.pass(time.Minute)
	w.policy.NoRoot = true
	w.failOver()
	w.pass(time.Minute)
	w.expect("a", counts{runs: 1, tasks: 1, failed: 1})
	w.expectMessage("a", "no_root_submissions")
	w.end("a", finished)
	w.expect("a", counts{succeeded: 1, failed: 1})
}

func TestInputsOfAQuarantinedJobStayProtected(t *testing.T) {
	w := newWorld(t)
	key := catalog.Item{Kind: catalog.Secret, Name: "/key", Current: 1, Versions: []catalog.Version{{Number: 1}}}
	key.Scope = catalog.DefaultScope(key.Name)
	w.cluster.Secrets = func(catalog.Kind, string) (catalog.Item, bool) { return key, true }
	w.entries["job/a"] = storedJob("a", `,"docker":{"image":"shop/tool"},"role":"removed",`+
		`"secrets":{"k":{"source":"/key"}},"env":{"KEY":{"secret":"k"}}`, "")
	w.policy.Roles = []string{"other"}
	w.failOver()
	if len(w.s.Problems()) != 1 || len(w.s.Templates(false)) > 0 {
		t.Fatalf("got the problems %v, want a quarantined job without a template", w.s.Problems())
	}

	if got := w.s.Templates(true)["a"]; len(got) != 1 || got[0].Image() != "shop/tool" {
		t.Errorf("got the definitions %v, want the one with the image", got)
	}
	if got := w.s.SecretUses(&key, &key); len(got) != 1 || got[0].Name != key.Name {
		t.Errorf("got the uses %+v, want that of %s", got, key.Name)
	}
}

func TestUnreadableEntriesAreReportedAndDiscarded(t *testing.T) {
	w := newWorld(t, minutely)
	for _, key := range []string{"clock/a", "count/a", "run/x", "past/a/x", "past/none/x", "delta/x/000000"} {
		w.entries[key] = []byte("[")
	}
	w.entries["run/y"] = []byte(`{"job":"a","tasks":[{"number":-1}]}`)
	if w.failOver(); len(w.events) != 7 {
		t.Errorf("got events %+v after a failover, want 7 events", w.events)
	}
	w.pass(time.Minute)
	w.expect("a", counts{runs: 1, tasks: 1})
	if w.failOver(); len(w.events) != 7 {
		t.Errorf("got events %+v after a second failover, want still 7 events", w.events)
	}
}

func TestLoadedRunIsKilledOnlyIfItWasStoppedOrHasNoJob(t *testing.T) {
	w := newWorld(t)
	const rest = `"count":1,"tasks":[{"agent":"a","host":"a","status":"ACTIVE","staged":"2026-01-01T11:00:00Z","id":`
	w.entries = map[string][]byte{
		"job/a": storedJob("a", `,"volumes":[{"containerPath":"/no-source"}]`, ""), // invalid in a new job
		"run/1": []byte(`{"id":"1","job":"a",` + rest + `"a_1.x"}]}`),
		"run/2": []byte(`{"id":"2","job":"a","stopped":true,` + rest + `"a_2.x"}]}`),
		"run/3": []byte(`{"id":"3","job":"deleted",` + rest + `"deleted_3.x"}]}`),
	}
	w.running = []string{"a_1.x", "a_2.x", "deleted_3.x"}
	for _, task := range w.running {
		w.states[task] = running
	}
	w.failOver()
	got := slices.Compact(slices.Sorted(slices.Values(w.killed)))
	if problems := w.s.Problems(); len(problems) > 0 || !slices.Equal(got, w.running[1:]) {
		t.Errorf("got problems %+v and kills %q, want no problems, and the kills %q", problems, got, w.running[1:])
	}

	w.end("a", finished)
	w.expect("a", counts{succeeded: 1, failed: 1})
}

// Without the mark, the next election would give a new job the wider access of an old one.
func TestStoredJobHasTheDefaultsMark(t *testing.T) {
	w := newWorld(t, jobJSON("report", ""))
	if stored := string(w.entries[jobPrefix+"report"]); !strings.Contains(stored, `"safeDefaults":true`) {
		t.Errorf("got %s", stored)
	}
}
