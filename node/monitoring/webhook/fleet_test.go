package webhook

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"regexp"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"muster/node/feature/featuretest"
	"muster/node/problems"
	"muster/offers/registry"
)

// fleet runs the real rules and a webhook over simulated shops. The test holds mu except while time passes.
type fleet struct {
	rig
	mu sync.Mutex
	problems.Snapshot
	till         *problems.Service
	tracker      problems.Tracker
	format       Format
	alertmanager fakeAlertmanager
	messages     []string
	log          *featuretest.Log
}

func shopName(n int) string { return fmt.Sprintf("shop%03d-main-street.stores.example", n) }

func testFleet(t *testing.T, format Format, delay string, size int, test func(*fleet)) {
	synctest.Test(t, func(t *testing.T) {
		f := &fleet{format: format, alertmanager: fakeAlertmanager{}, log: featuretest.NewLog()}
		f.Services = []problems.Service{{ID: "/till", Global: true, Condition: "running", Ready: size, Wanted: size}}
		f.t, f.till = t, &f.Services[0]
		for n := range size {
			id := fmt.Sprint(n)
			f.Nodes = append(f.Nodes, problems.Node{Peer: id, Agent: id, Name: shopName(n), State: "up"})
			f.till.Faults = append(f.till.Faults, problems.Instance{Agent: id, Ready: true})
		}
		f.Feature = New(Config{
			Caller: callerInQuery,
			Terms:  featuretest.Terms(f.log), Transport: f, Log: slog.New(slog.DiscardHandler), Problems: f.evaluate,
		})
		_, f.endTerm = f.cfg.Terms.Begin(t.Context(), 1, f)
		f.call("PUT", "/ops", fmt.Sprintf(`{"url":"https://receiver.invalid","format":%q,"delay":%q}`, format, delay))
		f.mu.Lock()
		defer f.mu.Unlock()
		f.pass(0)
		test(f)
	})
}

func (f *fleet) evaluate(context.Context) (_, _ []problems.Problem, _ error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.Time = time.Now()
	return f.tracker.Update(&f.Snapshot), f.tracker.Unconfirmed(), nil
}

func (f *fleet) RoundTrip(r *http.Request) (*http.Response, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	body, readErr := io.ReadAll(r.Body)
	text, err := map[Format]func([]byte) (string, error){
		Generic: receiveGeneric, Slack: receiveSlack, Teams: receiveTeams, GoogleChat: receiveGoogleChat,
		Alertmanager: f.alertmanager.receive,
		Discord:      func(body []byte) (string, error) { return receiveDiscord(body, r.URL.Query()) },
	}[f.format](body)
	if err = errors.Join(readErr, err); err != nil {
		f.t.Errorf("%s: %v: %.500s", f.format, err, body)
	}
	f.messages = append(f.messages, text)
	return &http.Response{StatusCode: http.StatusOK, Body: http.NoBody}, nil
}

func (f *fleet) pass(d time.Duration) {
	f.mu.Unlock()
	<-time.After(d)
	synctest.Wait()
	f.mu.Lock()
}

func (f *fleet) failOver() {
	f.endTerm()
	f.tracker = problems.Tracker{}
	_, f.endTerm = f.cfg.Terms.Begin(f.t.Context(), 2, f)
}

// expectNamed checks how often all messages so far have reported a name as firing and as resolved.
func (f *fleet) expectNamed(name string, firing, resolved int) {
	f.t.Helper()
	got, all := map[bool]int{}, strings.Join(f.messages, "\n")
	for line := range strings.Lines(all) {
		got[strings.HasPrefix(line, "[resolved]")] += strings.Count(line, name)
	}
	if got[false] != firing || got[true] != resolved {
		f.t.Fatalf("%s: %s has fired %d and resolved %d times, want %d and %d:\n%.2000s",
			f.format, name, got[false], got[true], firing, resolved, all)
	}
}

// expectShopsNamed is like expectNamed for every shop, but reads the messages only once.
func (f *fleet) expectShopsNamed(firing, resolved int) {
	f.t.Helper()
	got := map[bool]map[string]int{false: {}, true: {}}
	for line := range strings.Lines(strings.Join(f.messages, "\n")) {
		for word := range strings.FieldsSeq(line) {
			got[strings.HasPrefix(line, "[resolved]")][strings.TrimRight(word, ",;:")]++
		}
	}
	for _, n := range f.Nodes {
		if got[false][n.Name] != firing || got[true][n.Name] != resolved {
			f.t.Fatalf("%s: %s has fired %d and resolved %d times, want %d and %d",
				f.format, n.Name, got[false][n.Name], got[true][n.Name], firing, resolved)
		}
	}
}

// crash lets an instance run and crash several times.
func (f *fleet) crash(last *problems.Crash, times int, lifetime time.Duration) {
	for range times {
		f.pass(lifetime)
		*last = problems.Crash{Time: time.Now(), Lifetime: lifetime, Message: "exit 1"}
	}
}

func TestOutageOfManyShopsSendsFewMessages(t *testing.T) {
	for _, format := range formats {
		for _, delay := range []string{"0s", "2m"} {
			testFleet(t, format, delay, 100, func(f *fleet) {
				for resolved, state := range []string{"silent", "up"} {
					for n := range f.Nodes {
						f.Nodes[n].State, f.till.Faults[n].Ready = state, state == "up"
						f.till.Ready += 2*resolved - 1
						if n%5 == 4 {
							f.pass(6 * time.Second)
						}
					}
					f.pass(3 * time.Minute)
					f.expectShopsNamed(1, resolved)
				}
				if f.expectNamed("/till is", 1, 1); len(f.messages) > 5 {
					f.t.Errorf("%s, delay %s: got %d messages for the outage and its end", format, delay, len(f.messages))
				}
			})
		}
	}
}

func TestLimitsHideNoFailingShop(t *testing.T) {
	for _, format := range formats {
		testFleet(t, format, "0s", 130, func(f *fleet) { // more than a generic or chat message holds
			for n := range f.Nodes {
				if n == len(f.Nodes)-1 {
					f.pass(2 * checkInterval)
				}
				f.till.Faults[n].Fault = "unhealthy"
			}
			f.pass(90 * time.Second)
			f.expectShopsNamed(1, 0)
		})
	}
}

func TestCrashingShopIsNamedOnce(t *testing.T) {
	for format, want := range map[Format]int{Generic: 1, Alertmanager: 2} { // Alertmanager gets each severity once
		testFleet(t, format, "0s", 2, func(f *fleet) {
			const name, lifetime = " on shop000", 4 * time.Minute
			i := &f.till.Faults[0]
			i.Fault = "unhealthy"
			f.crash(&i.LastCrash, 1, lifetime)
			i.Fault = ""
			f.crash(&i.LastCrash, 20, lifetime)
			i.LastCrash = problems.Crash{} // an update
			f.crash(&i.LastCrash, 4, lifetime)
			f.failOver()
			i.LastCrash.Lifetime, i.LastCrash.Repeated = 0, true
			f.crash(&i.LastCrash, 4, lifetime)
			f.Nodes[0].State = "silent"
			f.pass(time.Hour)
			f.Nodes[0].State = "up"
			f.crash(&i.LastCrash, 4, lifetime)
			f.expectNamed(name, want, 0)
			f.pass(15 * time.Minute)
			f.expectNamed(name, want, want)
		})
	}
}

func TestReplicatedServiceIsNotResolvedWhileItCrashes(t *testing.T) {
	testFleet(t, Generic, "0s", 20, func(f *fleet) {
		f.till.Global = false
		for _, n := range f.Nodes {
			f.till.Condition, f.till.Faults = "degraded", []problems.Instance{{Agent: n.Agent}}
			f.crash(&f.till.LastCrash, 1, 30*time.Second)
			f.till.Condition, f.till.Faults = "running", nil
			f.pass(time.Minute)
		}
		f.expectNamed("/till is degraded", 1, 0)
		f.expectNamed("/till keeps crashing", 1, 0)
		f.pass(5 * time.Minute)
		f.expectNamed("/till", 2, 2)
	})
}

func TestLastingWarningDoesNotHideTheNextOutage(t *testing.T) {
	testFleet(t, Generic, "0s", 1, func(f *fleet) {
		f.till.Global = false
		for _, f.till.Condition = range []string{"down", "degraded", "down"} {
			f.pass(15 * time.Minute)
		}
		f.expectNamed("/till is down", 2, 1)
		f.expectNamed("/till is degraded", 1, 0)
	})
}

func TestFlappingShopDoesNotFlood(t *testing.T) {
	for delay, want := range map[string][2]int{"0s": {2, 1}, "2m": {0, 0}} {
		testFleet(t, Slack, delay, 1, func(f *fleet) {
			for round := range 30 {
				if round == 15 {
					f.failOver()
				}
				f.Nodes[0].State = "silent"
				f.pass(time.Minute)
				f.Nodes[0].State = "up"
				f.pass(3 * time.Minute)
			}
			f.expectNamed("shop000", want[0], want[1])
		})
	}
}

func TestProblemThatOutlastsItsSilenceIsSent(t *testing.T) {
	testFleet(t, Generic, "0s", 3, func(f *fleet) {
		f.Nodes[0].State = "silent"
		f.pass(time.Minute)
		f.Silences = []problems.Silence{{ID: "a", Until: time.Now().Add(time.Hour)}}
		f.Nodes[1].State, f.Nodes[2].State = "silent", "silent"
		f.pass(59 * time.Minute)
		f.expectNamed("shop", 1, 0)
		f.Nodes[2].State = "up"
		f.pass(2 * time.Minute)
		f.expectNamed("shop001", 1, 0)
		f.expectNamed("shop", 2, 0)
	})
}

func TestNewLeaderResolvesNothingThatMayStillFail(t *testing.T) {
	testFleet(t, Generic, "0s", 1, func(f *fleet) {
		f.till.Global, f.till.Condition = false, "degraded"
		f.pass(time.Minute)
		f.failOver()
		f.till.Condition, f.Unchecked = "", map[string]string{"services": "busy"}
		f.pass(20 * time.Minute)
		f.expectNamed("/till", 1, 0)
		f.Unchecked = nil
		f.pass(20 * time.Minute)
		f.expectNamed("/till", 1, 1)
	})
}

func TestFailedRecordDoesNotRepeatTheMessage(t *testing.T) {
	testFleet(t, Generic, "0s", 1, func(f *fleet) {
		until := time.Now().Add(time.Minute)
		f.log.Before = func(*registry.Op) error { return require(time.Now().After(until), "busy") }
		f.Nodes[0].State = "silent"
		f.pass(5 * time.Minute)
		f.failOver()
		f.pass(5 * time.Minute)
		f.expectNamed("shop000", 1, 0)
	})
}

func TestUsersTextStaysTextWithinTheLimits(t *testing.T) {
	const text = "```<!channel> <users/all> @everyone [a](https://a.invalid) {{DATE(x)}}\nforged\u2028forged"
	markup := regexp.MustCompile(`<|@everyone|\]\(|://|\{\{|[^ ]forged`)
	for _, format := range formats[1:] {
		testFleet(t, format, "0s", 0, func(f *fleet) {
			for n := range 60 {
				f.Jobs = append(f.Jobs, problems.Job{ID: fmt.Sprint(n), Failing: text + strings.Repeat(`&"😀`, n*n)})
			}
			f.pass(2 * time.Minute)
			f.expectNamed("channel", 60, 0)
			if found := markup.FindString(strings.Join(f.messages, "")); found != "" {
				f.t.Errorf("%s: got %q", format, found)
			}
		})
	}
}

func TestAlertmanagerLabelsStayText(t *testing.T) {
	testFleet(t, Alertmanager, "0s", 0, func(f *fleet) {
		f.Frameworks = []problems.Framework{{ID: "<!here>", Name: "<!channel>\nforged", State: "disconnected"}}
		f.pass(2 * time.Minute)
		labels := fmt.Sprint(f.alertmanager)
		if !strings.Contains(labels, "channel") || strings.ContainsAny(labels, "<\n") {
			f.t.Errorf("got the labels %q", labels)
		}
	})
}

// expectSaved sets a webhook without sending anything to it.
func (f *fleet) expectSaved(name, url, fields, want string) {
	f.t.Helper()
	if got := f.call("PUT", "/"+name, `{"url":"https://`+url+`"`+fields+"}"); !strings.Contains(got, want) {
		f.t.Errorf("%s%s: got %s, want %s", url, fields, got, want)
	}
}

func TestOnlyNewWebhooksGetDefaults(t *testing.T) {
	testFleet(t, Generic, "", 0, func(f *fleet) {
		for url, want := range map[string]Format{
			"hooks.slack.com/services/x": Slack, "a.environment.api.powerplatform.com:443/x": Teams,
			"discord.com/api/webhooks/1/x": Discord, "chat.googleapis.com/v1/x": GoogleChat, "a.invalid/api/v2/alerts": Alertmanager,
		} {
			f.expectSaved(string(want), url, "", fmt.Sprintf(`"format":%q,"delay":"2m0s"`, want))
		}
		const plain = `"format":"generic","delay":"0s"`
		f.expectSaved("logic-app", "a.logic.azure.com/x", "", plain)
		f.expectSaved("suffix", "discord.com/api/webhooks/1/x/slack", "", plain)
		f.expectSaved("ops", "receiver.invalid/api/v2/alerts", "", plain)
		f.expectSaved("alertmanager", "a.invalid/proxy", "", `"format":"alertmanager","delay":"2m0s"`)
	})
}

func TestServicesOfOfflineShopsAreSentInFewMessages(t *testing.T) {
	for _, format := range []Format{Generic, Slack} {
		testFleet(t, format, "0s", 100, func(f *fleet) {
			for n, shop := range f.Nodes {
				f.Nodes[n].State = "silent"
				f.Services = append(f.Services, problems.Service{
					ID: "/db" + shop.Agent, Condition: "down", Why: "waiting for " + shop.Name, Wanted: 1,
					Faults: []problems.Instance{{Agent: shop.Agent}},
				})
				if n%20 == 0 {
					f.pass(checkInterval)
				}
			}
			f.pass(2 * time.Minute)
			f.expectShopsNamed(1, 0)
			if sent, err := f.delivered.List(); err != nil || len(sent) != 200 || len(f.messages) > 5 {
				f.t.Errorf("%s: got %d problems in %d messages, %v", format, len(sent), len(f.messages), err)
			}
		})
	}
}

func TestServiceIsSentUnlessAllItsNodesAreSilenced(t *testing.T) {
	for _, c := range []struct {
		problems.Silence
		want int
	}{
		{problems.Silence{Kind: problems.NodeDown}, 1},
		{problems.Silence{Nodes: map[string]bool{"0": true}}, 1},
		{problems.Silence{Nodes: map[string]bool{"0": true, "1": true}}, 0},
	} {
		testFleet(t, Generic, "0s", 2, func(f *fleet) {
			c.ID, c.Until = "a", time.Now().Add(time.Hour)
			f.Silences = []problems.Silence{c.Silence}
			f.till.Global, f.till.Condition, f.till.Ready = false, "down", 0
			f.Nodes[0].State, f.Nodes[1].State = "silent", "silent"
			f.pass(time.Minute)
			f.expectNamed("/till is down", c.want, 0)
		})
	}
}

func TestTotalOutageIsSentAfterWarningsOfAllShops(t *testing.T) {
	testFleet(t, Generic, "0s", 2, func(f *fleet) {
		f.till.Faults[0].Fault, f.till.Faults[1].Fault = "unhealthy", "unhealthy"
		f.pass(time.Minute)
		f.till.Condition, f.till.Ready = "down", 0
		f.pass(time.Minute)
		f.expectNamed("[critical] Service /till is down", 1, 0)
		f.till.Condition, f.till.Ready = "degraded", 1
		f.pass(time.Minute)
		f.expectNamed("/till is down", 1, 1)
		f.expectShopsNamed(1, 0)
	})
}

func TestTunnelOfReturningShopGetsTimeToStart(t *testing.T) {
	for lasts, want := range map[time.Duration]int{45 * time.Second: 0, 2 * time.Minute: 1} {
		testFleet(t, Generic, "0s", 1, func(f *fleet) {
			faults := []problems.NetworkFault{{Check: "tunnel", What: "muster-net does not respond"}}
			f.Reports = map[string]problems.Report{"0": {Network: problems.Network{Enabled: true, Faults: faults}}}
			f.pass(lasts)
			f.Reports = nil
			f.pass(time.Minute)
			f.expectNamed("muster-net", want, 0)
		})
	}
}

func TestCrashLoopThatEndsWithinTheDelayIsNotSent(t *testing.T) {
	for crashes, want := range map[int]int{4: 0, 9: 1} {
		testFleet(t, Discord, "2m", 1, func(f *fleet) {
			f.crash(&f.till.Faults[0].LastCrash, crashes, 20*time.Second)
			f.pass(10 * time.Minute)
			f.expectShopsNamed(want, want)
		})
	}
}
