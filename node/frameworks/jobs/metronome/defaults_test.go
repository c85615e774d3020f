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
	for _, field := range []string{"/id", "/run/cpus", "/run/mem", "/schedules(0)/cron"} {
		f.expect("POST /v0/scheduled-jobs", `{"id":"A","run":{"cmd":"x"},"schedules":[{"cron":"x"}]}`, 422, field)
	}
}
