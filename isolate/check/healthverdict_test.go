package check

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"muster/offers/mesos"
)

// TestHealth feeds one result per second to Health and checks which verdicts are reported.
func TestHealth(t *testing.T) {
	yes, no := new(true), new(false)
	for _, c := range []struct {
		name    string
		h       *mesos.HealthCheck
		told    *bool
		results string // probe results, one per second: + is a success and - is a failure
		want    string
	}{
		{"first success and first after a failure", &mesos.HealthCheck{}, nil, "+++-+", "0+ 3-1 4+"},
		{"every failure, the third is fatal", &mesos.HealthCheck{}, yes, "+---", "1-1 2-2 3-3!"},
		{"a success in between", &mesos.HealthCheck{}, yes, "--+--+", "0-1 1-2 2+ 3-1 4-2 5+"},
		{"in the grace period failures do not count", &mesos.HealthCheck{GracePeriodSeconds: proto.Float64(3)}, nil, "-------", "4-1 5-2 6-3!"},
		{"unless the task was healthy once", &mesos.HealthCheck{GracePeriodSeconds: proto.Float64(100)}, nil, "-+---", "1+ 2-1 3-2 4-3!"},
		{"also before the daemon restarted", &mesos.HealthCheck{GracePeriodSeconds: proto.Float64(100)}, yes, "---", "0-1 1-2 2-3!"},
		{"unhealthy when the daemon restarted", &mesos.HealthCheck{GracePeriodSeconds: proto.Float64(100)}, no, "-+", "0-1 1+"},
		{"no grace at all", &mesos.HealthCheck{GracePeriodSeconds: proto.Float64(0), ConsecutiveFailures: proto.Uint32(1)}, nil, "-", "0-1!"},
		{"a limit of 0 failures counts as 1",
			&mesos.HealthCheck{ConsecutiveFailures: proto.Uint32(0)}, yes, "-", "0-1!"},
	} {
		t.Run(c.name, func(t *testing.T) {
			began := time.Unix(1000, 0)
			health := NewHealth(c.h, began, c.told)
			var got []string
			for i, r := range c.results {
				v, tell := health.Observe(began.Add(time.Duration(i)*time.Second), exited(map[rune]int32{'+': 0, '-': 1}[r]), nil)
				switch {
				case !tell:
				case v.Healthy:
					got = append(got, fmt.Sprintf("%d+", i))
				default:
					got = append(got, fmt.Sprintf("%d-%d%s", i, v.Failures, map[bool]string{true: "!"}[v.Fatal]))
				}
			}
			if s := strings.Join(got, " "); s != c.want {
				t.Errorf("%s tells %s, want %s", c.results, s, c.want)
			}
		})
	}
}

func TestHealthClassifiesProbeResults(t *testing.T) {
	http := func(code uint32) *mesos.CheckStatusInfo {
		return &mesos.CheckStatusInfo{Type: mesos.CheckInfo_HTTP.Enum(), Http: &mesos.CheckStatusInfo_Http{StatusCode: &code}}
	}
	tcp := func(ok bool) *mesos.CheckStatusInfo {
		return &mesos.CheckStatusInfo{Type: mesos.CheckInfo_TCP.Enum(), Tcp: &mesos.CheckStatusInfo_Tcp{Succeeded: &ok}}
	}
	for _, c := range []struct {
		status *mesos.CheckStatusInfo
		err    error
		why    string
	}{
		{http(199), nil, "unexpected HTTP response code: 199"}, {http(200), nil, ""}, {http(399), nil, ""},
		{http(400), nil, "unexpected HTTP response code: 400 Bad Request"}, {tcp(true), nil, ""}, {tcp(false), nil, "TCP connection failed"},
		{exited(0), nil, ""}, {exited(2), nil, "command exited with status 2"}, {nil, errors.New("timed out"), "timed out"},
	} {
		v, _ := NewHealth(&mesos.HealthCheck{}, time.Time{}, nil).Observe(time.Unix(1000, 0), c.status, c.err)
		if v.Healthy != (c.why == "") || !strings.HasPrefix(v.Reason, c.why) {
			t.Errorf("%v, %v: %+v, want %q", c.status, c.err, v, c.why)
		}
	}
}

func TestCheckReportsOnlyChanges(t *testing.T) {
	c := NewCheck(&mesos.CheckInfo{Type: mesos.CheckInfo_COMMAND.Enum()}, time.Time{}, nil)
	failed := errors.New("timed out")
	for i, step := range []struct {
		status *mesos.CheckStatusInfo
		err    error
		want   *mesos.CheckStatusInfo
	}{
		{nil, failed, nil}, // same as the initial empty status
		{exited(0), nil, exited(0)}, {exited(0), nil, nil}, {exited(3), nil, exited(3)},
		{nil, failed, EmptyStatus(mesos.CheckInfo_COMMAND)}, {nil, failed, nil}, {exited(3), nil, exited(3)},
	} {
		if got := c.Observe(step.status, step.err); !proto.Equal(got, step.want) || (got == nil) != (step.want == nil) {
			t.Errorf("step %d: got %v, want %v", i, got, step.want)
		}
	}
	if got := NewCheck(&mesos.CheckInfo{Type: mesos.CheckInfo_COMMAND.Enum()}, time.Time{}, exited(3)).Observe(exited(3), nil); got != nil {
		t.Errorf("an unchanged check result was reported again after a restart, want nil: %v", got)
	}
}

func TestEmptyStatusHasCheckType(t *testing.T) {
	for kind, want := range map[mesos.CheckInfo_Type]string{
		mesos.CheckInfo_COMMAND: `{"type":"COMMAND","command":{}}`, mesos.CheckInfo_HTTP: `{"type":"HTTP","http":{}}`, mesos.CheckInfo_TCP: `{"type":"TCP","tcp":{}}`,
	} {
		b, err := mesos.MarshalJSON(EmptyStatus(kind))
		if err != nil || string(b) != want {
			t.Errorf("%s, %v, want %s", b, err, want)
		}
	}
}

func TestHealthyContainerBecomesUnhealthyAfterRetries(t *testing.T) {
	health := NewHealth(&mesos.HealthCheck{ConsecutiveFailures: new(uint32(9))}, time.Time{}, new(true))
	health.Retries = 3
	for n, err := range []error{ErrUnavailable, ErrUnavailable, nil, ErrUnavailable, ErrUnavailable, ErrUnavailable} {
		if v, report := health.Observe(time.Unix(1000, 0), nil, err); report != (n == 5) || v.Healthy == report {
			t.Errorf("probe %d: got %+v and report=%t", n, v, report)
		}
	}
}
