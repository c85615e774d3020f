package metronome

import "testing"

func TestScheduleNeedsNoID(t *testing.T) {
	f := newFixture(t, nil)
	f.expect("POST /v0/scheduled-jobs", `{"id":"a",`+run+`,"schedules":[{"cron":"@daily"}]}`, 201, `"id":"default"`)
	f.expect("PUT /v1/jobs/a/schedules/default", daily, 200, `"id":"s"`)
	f.expect("PUT /v1/jobs/a/schedules/s", `{"cron":"@hourly"}`, 200, `"id":"s"`)
}

func TestOneResponseHasTheErrorsOfAJobAndItsSchedule(t *testing.T) {
	f := newFixture(t, nil)
	const job = `{"id":"A","run":{"cmd":"x","disk":-1,"configs":{"c":{"source":"/c"}}},"schedules":[{"cron":"x"}]}`
	for _, want := range []string{"/id", "/run/cpus", "/run/mem", "/run/disk", "/schedules(0)/cron", "config set /c"} {
		f.expect("POST /v0/scheduled-jobs", job, 422, want)
	}
}
