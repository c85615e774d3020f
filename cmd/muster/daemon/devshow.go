package daemon

import (
	"fmt"
	"os"

	"github.com/spf13/cobra"

	"muster/cmd/muster/output"
)

// devView is the output of `muster dev` for one node.
type devView struct {
	Name     string `json:"name"`
	API      string `json:"api"`
	AgentAPI string `json:"agent_api"`
	PID      int    `json:"pid"`
	Config   string `json:"config"`
	Leader   bool   `json:"leader"`
}

// showDev prints the nodes of a running cluster and some commands to try.
func showDev(c *cobra.Command, cluster []*devNode, leader string) error {
	var list []devView
	var rows [][]string
	for _, n := range cluster {
		v := devView{n.cfg.Name, "http://" + n.cfg.API, "http://" + n.cfg.AgentAPI, n.cmd.Process.Pid, n.file, n.cfg.Name == leader}
		list = append(list, v)
		rows = append(rows, []string{v.Name, v.API, v.AgentAPI, fmt.Sprint(v.PID), map[bool]string{true: "leader"}[v.Leader]})
	}
	return output.Show(c, list, func(p *output.Printer) {
		p.Line("")
		p.Table([]string{"NODE", "API", "AGENT", "PID", ""}, rows)
		p.Line("")
		p.Line("Frameworks may connect to any of the APIs. In another terminal:")
		p.Line("  %[1]s run --follow -- echo hello    %[1]s node list    %[1]s task list    %[1]s task usage",
			os.Args[0])
		p.Line("To restart a daemon that was killed: %s daemon --config %s", os.Args[0], cluster[0].file)
		p.Line("Ctrl-C stops the cluster and its tasks.")
	})
}
