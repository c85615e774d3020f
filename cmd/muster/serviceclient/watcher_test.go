package serviceclient

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/spf13/cobra"

	"muster/node/client"
)

// handlerTransport serves requests without a network, so that tests can use virtual time.
type handlerTransport http.HandlerFunc

func (h handlerTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	w := httptest.NewRecorder()
	h(w, r)
	return w.Result(), r.Context().Err()
}

// followStuck follows a deployment of n unplaceable services, and is interrupted after ten seconds. If intercept returns
// true, it has handled the request.
func followStuck(t *testing.T, n int, intercept func(http.ResponseWriter, *http.Request) bool) (printed string, err error) {
	return followStuckChange(t, Deployment{DeploymentID: "d"}, n, intercept)
}

func followStuckChange(
	t *testing.T, change Deployment, n int, intercept func(http.ResponseWriter, *http.Request) bool,
) (printed string, err error) {
	var ids, apps []string
	for i := range n {
		ids = append(ids, fmt.Sprintf(`"/s%d"`, i))
		apps = append(apps, `{"id":`+ids[i]+`,"instances":1,"tasks":[],"deployments":[{"id":"d"}],"assessment":
			{"progress":"0 of 1 ready","waitReason":"Unplaceable","waitMessage":"no node can ever run it"}}`)
	}
	responses := map[string]string{
		"/v2/deployments": `[{"id":"d","affectedApps":[` + strings.Join(ids, ",") + `]}]`,
		"/v2/apps":        `{"apps":[{"id":"/unrelated"},` + strings.Join(apps, ",") + `]}`,
		"/v2/apps/s0":     `{"app":` + apps[0] + `}`,
	}
	serve := func(w http.ResponseWriter, r *http.Request) {
		if !intercept(w, r) {
			fmt.Fprint(w, responses[r.URL.Path])
		}
	}
	var out strings.Builder
	synctest.Test(t, func(t *testing.T) {
		nodes, clientErr := client.New(client.Config{Address: "127.0.0.1", Transport: handlerTransport(serve)})
		if clientErr != nil {
			t.Fatal(clientErr)
		}
		ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
		defer cancel()
		c := &cobra.Command{}
		c.SetContext(ctx)
		c.SetErr(&out)
		err = Follow(c, nodes, change)
	})
	return out.String(), err
}

func TestWaitingMakesAtMostFourRequestsPerSecond(t *testing.T) {
	for _, n := range []int{1, 2, 1000} {
		var times []time.Time
		out, err := followStuck(t, n, func(_ http.ResponseWriter, r *http.Request) bool {
			if len(r.URL.RawQuery) > maxQueryLength {
				t.Errorf("%d services: a query has %d bytes", n, len(r.URL.RawQuery))
			}
			times = append(times, time.Now())
			return false
		})
		for i := 4; i < len(times); i++ {
			if d := times[i].Sub(times[i-4]); d < time.Second {
				t.Fatalf("%d services: five requests within %v", n, d)
			}
		}
		if strings.Count(out, "\n") != n || !strings.Contains(out, "/s0: 0 of 1 ready; no node can ever run it") ||
			!strings.Contains(fmt.Sprint(err), "continues in the background") {
			t.Errorf("%d services: got %.200q and %v, want one line for each, with the reason", n, out, err)
		}
	}
}

func TestGoneIsPrintedOnlyForMissingServices(t *testing.T) {
	const interrupted = 0
	for _, c := range []struct{ services, status, gone int }{
		{1, http.StatusNotFound, 1}, {2, http.StatusOK, 1}, {2, http.StatusNotFound, 0},
		{1, http.StatusForbidden, 0}, {2, http.StatusInternalServerError, 0}, {2, http.StatusServiceUnavailable, 0},
		{1, interrupted, 0}, {2, interrupted, 0},
	} {
		out, err := followStuck(t, c.services, func(w http.ResponseWriter, r *http.Request) bool {
			switch {
			case !strings.HasPrefix(r.URL.Path, "/v2/apps"):
				return false
			case c.status == interrupted:
				<-r.Context().Done()
			default:
				http.Error(w, `{"apps":[{"id":"/s1","assessment":{},"tasks":[]}]}`, c.status)
			}
			return true
		})
		if strings.Count(out, ": gone") != c.gone || err == nil {
			t.Errorf("%+v: got %q and %v", c, out, err)
		}
	}
}

func TestWaitContinuesIfAnotherDeploymentTakesOverTheService(t *testing.T) {
	for version, want := range map[string]string{"1": "continues in the background", "2": "/s0: the deployment did not complete"} {
		change, polls := Deployment{DeploymentID: "1", Version: "1", only: "/s0"}, 0
		_, err := followStuckChange(t, change, 2, func(w http.ResponseWriter, r *http.Request) bool {
			if r.URL.Path == "/v2/deployments" {
				polls++
				fmt.Fprintf(w, `[{"id":"%d","version":"%[1]d","affectedApps":["/s0","/s1"]}]`, min(polls, 2))
			} else {
				fmt.Fprintf(w, `{"app":{"id":"/s0","version":%q,"instances":1,"assessment":{},"tasks":[]}}`, version)
			}
			return true
		})
		if !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("version %s: got %v, want %q", version, err, want)
		}
	}
}
