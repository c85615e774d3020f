package rolloutclient

import (
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"muster/cmd/muster/output"
	"muster/node/client"
	"muster/node/fleet/release"
	"muster/node/fleet/waves"
)

func TestPolicyFlags(t *testing.T) {
	for flags, want := range map[string]string{
		"--wave=ring=pilot,manual;--wave=25%":  `[{"labels":{"ring":"pilot"},"percent":100,"manual":true},{"percent":25}]}<nil>`,
		"--window=Sat 23:00-05:00 Europe/Oslo": `"end":"05:00","days":["Sat"],"timeZone":"Europe/Oslo"}}<nil>`,
		"--pause=1m;--max-failures=2":          `{"pauseSeconds":60,"maxFailures":2}<nil>`,
		"--wave=":                              "expected KEY=VALUE",
		"--wave=25":                            "expected KEY=VALUE",
		"--wave=0%":                            "/percent",
		"--window=":                            "expected [DAYS]",
		"--window=25:00-01:00":                 "expected a time",
	} {
		c := &cobra.Command{}
		AddPolicyFlags(c, waves.DefaultSize)
		parseErr := c.ParseFlags(strings.Split(flags, ";"))
		p, _, err := PolicyOf(c)
		text, jsonErr := json.Marshal(p)
		if got := fmt.Sprintf("%s%v", text, cmp.Or(parseErr, err, jsonErr)); !strings.Contains(got, want) {
			t.Errorf("%s: got %s, want %s", flags, got, want)
		}
	}
}

func TestWaitingFailsOnlyIfRolloutIsHalted(t *testing.T) {
	for state, fails := range map[waves.Status]bool{
		waves.AwaitingOffline: false, waves.AwaitingPromotion: false, waves.Paused: true, waves.Canceled: true, waves.Stopped: true,
	} {
		s := Subject{Load: func(*cobra.Command, *client.Client) (Report, error) {
			return ReportOf(waves.Rollout{State: state, Nodes: []waves.NodeStatus{{Name: "shop7", State: waves.Offline}}}), nil
		}}
		var out strings.Builder
		c := &cobra.Command{}
		output.AddFlag(c)
		c.SetOut(&out)
		c.SetErr(io.Discard)
		err := s.Follow(c, nil)
		if got := fmt.Sprint(&out, err); (err != nil) != fails || !strings.Contains(got, "still due: shop7") {
			t.Errorf("%s: got %s", state, got)
		}
	}
}

func TestPauseSucceedsAndVanishedNodeFails(t *testing.T) {
	r := waves.Rollout{State: waves.Paused, Nodes: []waves.NodeStatus{{State: waves.Offline, Reason: "it has not responded"}}}
	if isStuck(&cobra.Command{Use: "pause"}, r) {
		t.Error("the pause command fails")
	}
	if r.State = waves.AwaitingOffline; !isStuck(&cobra.Command{Use: "upgrade"}, r) {
		t.Error("the command succeeds although its only node has vanished")
	}
}

func TestRejectedSignatureNeedsANewUpgrade(t *testing.T) {
	r := waves.Rollout{Kind: waves.Upgrade, State: waves.Stopped}
	r.Nodes = []waves.NodeStatus{{State: waves.Failed, Reason: release.ErrUnverified.Error() + ": wrong key"}}
	if got := fmt.Sprint(explain(r)); !strings.Contains(got, "muster upgrade FILE") || strings.Contains(got, "resume") {
		t.Errorf("got %s", got)
	}
}
