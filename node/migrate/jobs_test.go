package migrate

import (
	"fmt"
	"testing"

	"muster/offers/registry"
)

func jobEntries(values map[string]string) []*registry.Entry { return entriesOf(jobsStore, values) }

func expectJobEntries(t *testing.T, s *registry.State, want map[string]string) {
	t.Helper()
	expectEntries(t, s, jobsStore, want)
}

func TestJobRecordsGetOrdersAndCounts(t *testing.T) {
	const second = `"1970-01-01T00:00:01Z"`
	s := stateWith(t, jobEntries(map[string]string{
		"job/a":    `{"job":{"id":"a","run":{"count":3}}}`,
		"clock/a":  `{"last":` + second + `,"unknown":1}`,
		"clock/b":  `{"last":` + second + `,"order":7}`,
		"past/a/1": `{"job":"a","completed":` + second + `,"tasks":[{"number":1},{"number":0}]}`,
		"run/2":    `{"job":"a","tasks":[]}`,
		"run/3":    `{"job":"a","definition":{"run":{"count":5}}}`,
		"run/4":    `{"job":"deleted"}`,
		"run/5":    `{"job":"a","count":2}`,
		"run/6":    `null`,
		"run/7":    `[`,
	})...)
	migrateState(t, s)
	expectJobEntries(t, s, map[string]string{
		"clock/a":  `{"last":` + second + `,"unknown":1,"order":1000000000}`,
		"clock/b":  `{"last":` + second + `,"order":7}`,
		"past/a/1": `{"job":"a","completed":` + second + `,"tasks":[{"number":1},{"number":0}],"count":2,"order":1000000000}`,
		"run/2":    `{"job":"a","tasks":[],"count":3}`,
		"run/3":    `{"job":"a","definition":{"run":{"count":5}},"count":5}`,
		"run/4":    `{"job":"deleted","count":1}`,
		"run/5":    `{"job":"a","count":2}`,
		"run/6":    `null`,
	})
	if got := string(s.Entry(jobsStore, "run/7")); got != "[" {
		t.Errorf("the undecodable entry has become %q", got)
	}
}

func TestJobDefinitionBecomesItsNewestVersion(t *testing.T) {
	s := stateWith(t, jobEntries(map[string]string{
		"job/first":                 `{"job":{"id":"first"},"schedules":[{"id":"s"}]}`,
		"job/changed":               `{"job":{"id":"changed","description":"new"}}`,
		"version/changed/000000009": `{"number":9,"job":{"id":"changed","description":"new"}}`,
		"version/changed/000000010": `{"number":10,"job":{"id":"changed"}}`,
		"job/same":                  `{"job":{"id":"same","labels":{},"run":{"args":[],"gpus":0}},"schedules":[]}`,
		"version/same/000000001":    `{"number":1,"job":{"run":{},"id":"same"},"stable":true}`,
	})...)
	migrateState(t, s)
	expectJobEntries(t, s, map[string]string{
		"version/first/000000001":   `{"number":1,"job":{"id":"first"},"schedules":[{"id":"s"}]}`,
		"version/changed/000000011": `{"number":11,"job":{"id":"changed","description":"new"}}`,
		"version/same/000000002":    "",
	})
}

func TestDeltasOfARewrittenRunAreDeleted(t *testing.T) {
	s := stateWith(t, jobEntries(map[string]string{
		"run/1": `{"job":"a"}`, "past/a/2": `{"job":"a"}`, "run/3": `{"job":"a","base":true}`,
		"delta/1/000000": `{}`, "delta/2/000000": `{}`, "delta/3/000000": `{}`,
	})...)
	migrateState(t, s)
	expectJobEntries(t, s, map[string]string{"delta/1/000000": "", "delta/2/000000": "", "delta/3/000000": `{}`})
}

func TestSuccessesWaitInThePendingList(t *testing.T) {
	run := func(job, result string, order int, day string) string {
		return fmt.Sprintf(`{"job":%q,"count":1,"result":%q,"order":%d,"parameters":{"DAY":%q}}`, job, result, order, day)
	}
	const (
		a1 = `{"job":"a","run":"1"}`
		a2 = `{"job":"a","run":"2"}`
		b1 = `{"job":"b","run":"1"}`
	)
	for name, c := range map[string]struct {
		entries map[string]string
		want    string
	}{
		"the job has never run": {
			map[string]string{"past/a/1": run("a", "SUCCESS", 2, "1"), "past/b/1": run("b", "SUCCESS", 1, "1")},
			`{"pending":[` + b1 + `,` + a1 + `]}`,
		},
		"only the last run counts": {
			map[string]string{"past/a/1": run("a", "SUCCESS", 1, "1"), "past/a/2": run("a", "FAILED", 2, "2")}, "",
		},
		"the job has run since": {
			map[string]string{"past/a/1": run("a", "SUCCESS", 1, "1"), "clock/join": `{"order":2}`}, `{"order":2}`,
		},
		"another day is waiting": {
			map[string]string{
				"past/a/1": run("a", "SUCCESS", 1, "1"), "past/a/2": run("a", "SUCCESS", 3, "2"),
				"clock/join": `{"order":2,"pending":[` + a1 + `]}`,
			},
			`{"order":2,"pending":[` + a1 + `,` + a2 + `]}`,
		},
		"a leader of 0.7.0 has used the success": {
			map[string]string{
				"past/a/1": run("a", "SUCCESS", 1, "1"), "run/9": `{"job":"join","after":[` + a1 + `]}`,
				"clock/join": `{"order":2,"pending":[` + a1 + `]}`,
			},
			`{"order":2,"pending":[]}`,
		},
		"a leader of 0.7.0 has repeated the day": {
			map[string]string{
				"past/a/1": run("a", "SUCCESS", 1, "1"), "past/a/2": run("a", "FAILED", 2, "1"),
				"clock/join": `{"pending":[` + a1 + `]}`,
			},
			`{"pending":[]}`,
		},
	} {
		t.Run(name, func(t *testing.T) {
			c.entries["job/join"] = `{"job":{"id":"join","dependencies":[{"id":"a"},{"id":"b"}]}}`
			s := stateWith(t, jobEntries(c.entries)...)
			migrateState(t, s)
			expectJobEntries(t, s, map[string]string{"clock/join": c.want})

			later := stateWith(t, append(jobEntries(c.entries), put("version", "edition", []byte("2")))...)
			migrateState(t, later)
			expectJobEntries(t, later, map[string]string{"clock/join": c.entries["clock/join"]})
		})
	}
}
