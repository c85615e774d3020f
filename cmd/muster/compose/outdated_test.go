package compose

import (
	"fmt"
	"net/http"
	"os"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"muster/cmd/muster/compose/translate"
	"muster/node/client"
	"muster/node/frameworks/services/marathon"
	"muster/node/secrets/catalog"
)

func TestUpdateReplacesOutdatedContainersOnlyOnRequest(t *testing.T) {
	const (
		current   = `,"muster.compose.edition":"2","muster.compose.revision":"3"`
		revision2 = `,"muster.compose.edition":"2","muster.compose.revision":"2"`
		edition1  = `,"muster.compose.revision":"2"`
		all       = "`muster compose up --force-recreate`"
		onlyDB    = "`muster compose up --force-recreate db`"
	)
	for name, c := range map[string]struct {
		db, web  string // further labels
		selected []string
		flags    dockerFlags
		restarts string // the service that a changed config restarts
		want     string // in the error; empty for none
	}{
		"current":            {db: current, web: current, restarts: "/p/db"},
		"no marks":           {want: all},
		"edition 1":          {db: edition1, web: edition1, want: all},
		"revision 2":         {db: revision2, web: revision2, want: all},
		"partly outdated":    {web: current, want: onlyDB},
		"forced":             {flags: dockerFlags{recreate: true}},
		"not recreated":      {flags: dockerFlags{noRecreate: true}},
		"after down":         {db: `,"muster.compose.stopped":"true"`, web: current},
		"stopped with files": {db: `,"muster.compose.stopped":"restarting"`, web: current, want: onlyDB},
		"dependency":         {selected: []string{"web"}, flags: dockerFlags{recreate: true}, want: onlyDB},
		"forced dependency":  {selected: []string{"web"}, flags: dockerFlags{recreate: true, recreateDeps: true}},
		"dependency of run":  {web: current, selected: []string{"web"}, flags: dockerFlags{oneOff: "web"}, want: onlyDB},
		"not selected":       {web: current, selected: []string{"web"}, flags: dockerFlags{noDeps: true}},
		"restarts with config": {
			web: current, selected: []string{"web"}, flags: dockerFlags{noDeps: true}, restarts: "/p/db", want: onlyDB,
		},
	} {
		stored := fmt.Sprintf(`{"previousVersion": 1, "version": 2, "restarts": [%q]}`, c.restarts)
		fakeCluster(t).Handle("PUT /muster/v1/configs/p/site", respond(http.StatusOK, stored))
		nodes, err := client.New(client.Config{Address: os.Getenv("MUSTER_API")})
		if err != nil {
			t.Fatal(err)
		}
		service := func(name, labels string) *marathon.App {
			return decodeApp(t, fmt.Sprintf(`{"id":"/p/%s","labels":{"muster.compose.service":%[1]q%s}}`, name, labels))
		}
		db := &translate.Unit{Name: "db", ID: "/p/db", Definition: map[string]any{}}
		web := &translate.Unit{
			Name: "web", ID: "/p/web", Needs: []translate.Dependency{{Unit: db}},
			Definition: map[string]any{"labels": map[string]any{translate.ItemsLabel: "config:/p/site"}},
		}
		u := &update{
			cmd: &cobra.Command{}, nodes: nodes, selected: c.selected, versions: map[string]int{},
			dockerFlags: c.flags,
			current:     &deployed{services: []*marathon.App{service("db", c.db), service("web", c.web)}},
			project: &translate.Project{
				Units: []*translate.Unit{db, web}, Items: []translate.Item{{Kind: catalog.Config, Name: "/p/site"}},
			},
		}
		u.cmd.SetContext(t.Context())
		if err := u.selectUnits(c.selected); err != nil {
			t.Fatal(err)
		}
		if err := u.checkOutdated(); (err != nil) != (c.want != "") || !strings.Contains(fmt.Sprint(err), c.want) {
			t.Errorf("%s: got %v, want %q", name, err, c.want)
		}
	}
}

func TestStopAndRestartRejectContainersThatWouldLoseTheirFiles(t *testing.T) {
	for name, c := range map[string]struct {
		labels, task string
		rejected     bool
	}{
		"no layer":   {task: `{"id":"t"}`, rejected: true},
		"layer":      {task: `{"id":"t","keepsFiles":true}`},
		"of one run": {labels: `,"` + replacedLabel + `":"run-1"`, task: `{"id":"t"}`},
	} {
		fakeCluster(t).Handle("GET /v2/apps", respond(http.StatusOK, `{"apps":[{"id":"/p/db","tasksRunning":1,"tasks":[`+
			c.task+`],"assessment":{},"labels":{"muster.compose.project":"p","muster.compose.service":"db"`+c.labels+`}}]}`))
		commands := []string{"stop"}
		if c.rejected {
			commands = append(commands, "restart")
		}
		for _, command := range commands {
			_, err := execute("-p", "p", command)
			if (err != nil) != c.rejected || (c.rejected && !strings.Contains(err.Error(), "would delete its files")) {
				t.Errorf("%s: %s: got %v", name, command, err)
			}
		}
	}
}
