package problems

import (
	"slices"
	"testing"
	"time"
)

func TestOwnerDecidesWhoSeesAndSilencesAProblem(t *testing.T) {
	const facts = `'services': [{'id': '/shop/report', 'condition': 'down'}, {'id': '/shop', 'condition': 'down'}],
		'jobs': [{'id': 'shop.report', 'failing': 'x'}, {'id': 'shop.report.pdf', 'failing': 'x'},
			{'id': 'shop', 'failing': 'x'}],
		'frameworks': [{'id': 'f', 'name': 'etl', 'group': '/shop', 'state': 'disconnected'},
			{'id': 'g', 'name': '/shop/x', 'state': 'disconnected'},
			{'id': 'h', 'group': '/shopping', 'state': 'disconnected'}],
		'tasks': [{'id': 't', 'framework': 'f', 'group': '/shop', 'state': 'unhealthy'}],
		'limits': [{'name': 'share', 'group': '/shop'}, {'name': 'total'}]`
	const shop = "service_down:/shop/report framework_disconnected:etl job_failing:shop.report " +
		"job_failing:shop.report.pdf limit_nearly_reached:share task_unhealthy:t"
	s := parse(t, facts)
	if got := brief(Filter{Group: "/shop", HideFrameworks: true}.Select(s, Find(s)).Problems); got != shop {
		t.Errorf("the group sees %s", got)
	}
	for path, want := range map[string]string{
		"/shop/":                       shop,
		"/shop/report":                 "service_down:/shop/report job_failing:shop.report.pdf",
		OwnerOfJob("shop.report"):      "job_failing:shop.report",
		OwnerOfFramework("/shop", "f"): "framework_disconnected:etl task_unhealthy:t",
		OwnerOfFramework("", "g"):      "framework_disconnected:/shop/x",
	} {
		s.Silences = []Silence{{SilenceMark: SilenceMark{"a", start.Add(time.Hour)}, Service: path}}
		silenced := slices.DeleteFunc(new(Tracker).Update(s), func(p Problem) bool { return p.Silence.ID == "" })
		if got := brief(silenced); got != want {
			t.Errorf("%s silences %s, want %s", path, got, want)
		}
	}
}

func TestDisconnectedFrameworkStaysAProblemAfterLeaderChange(t *testing.T) {
	var tracker Tracker
	s := parse(t, `'frameworks': [{'id': 'f', 'name': 'etl', 'group': '/shop', 'state': 'awaited'}]`)
	if got := brief(tracker.Update(s)); got != "" || len(tracker.Unconfirmed()) != 1 {
		t.Errorf("got %q and %d unconfirmed problems, want neither an alert nor a recovery",
			got, len(tracker.Unconfirmed()))
	}
	s.Time = s.Time.Add(time.Minute)
	if got := brief(Filter{Group: "/shop"}.Select(s, tracker.Update(s)).Problems); got != "framework_disconnected:etl" {
		t.Errorf("the group sees %q", got)
	}
}
