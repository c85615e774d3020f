package diagnose

import "fmt"

// mtuProblem describes a path that carries only small packets.
func mtuProblem(peer string, mtu uint16, verdict Verdict) Problem {
	return Problem{
		checkPath, verdict,
		fmt.Sprintf("the path to %s has a low MTU: packets of %d bytes arrive, but larger probes are dropped", peer, mtu),
		fmt.Sprintf("raise the link's MTU to at least 1360; until then, traffic is relayed, and if the node is "+
			"unresponsive, run `ip link set DEVICE mtu %d` on the machine behind that link", mtu),
	}
}
