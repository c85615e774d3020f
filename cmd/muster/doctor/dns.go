package doctor

import (
	"github.com/spf13/cobra"

	"muster/node/client"
)

// examineDNS reports problems of the daemon's DNS server.
func examineDNS(c *cobra.Command, nodes *client.Client) []finding {
	var metrics map[string]float64
	if err := nodes.GetJSON(c.Context(), "/metrics/snapshot", &metrics); err != nil {
		return nil // the API check reports this error
	}
	return evaluateDNS(metrics)
}

func evaluateDNS(metrics map[string]float64) []finding {
	f := finding{Check: "dns", Verdict: warning}
	switch listening, enabled := metrics["dns/listening"]; {
	case !enabled:
		return nil
	case listening == 0:
		f.What = "the daemon could not listen on port 53, so tasks cannot resolve .mesos names"
		f.Do = "see the daemon's log; set dns to a free address in 127.0.0.0/8, or to off"
	case metrics["dns/upstream_servers"] == 0:
		f.What = "there is no name server to forward to, so tasks cannot resolve external names"
		f.Do = "add a name server other than muster to /etc/resolv.conf"
	case metrics["dns/upstream_failing"] > 0:
		f.What = "no name server in /etc/resolv.conf responded to the last query for an external name"
		f.Do = "check that the name servers in /etc/resolv.conf are running and reachable"
	default:
		return nil
	}
	return []finding{f}
}
