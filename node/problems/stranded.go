package problems

// StrandedRemedy gives a node the current addresses of a cluster that it cannot find.
const StrandedRemedy = "if the voters have moved or were replaced, run `muster token create --role worker` elsewhere; " +
	"on this node, stop the daemon, run `muster join TOKEN`, and start the daemon"

// checkStranded must follow the rule that adds NoLeader. A node that reaches no other voter cannot tell whether they are
// down or have other addresses.
func (f *findings) checkStranded(s *Snapshot) {
	voters, responding := 0, 0
	for _, n := range s.Nodes {
		if n.Rejects || n.LogLost || n.Fault == OldRelease { // the cause is known
			return
		}
		if n.Role == "leader" || n.Role == "voter" {
			voters++
			if !n.Down() {
				responding++
			}
		}
	}
	// The one responding voter of several may be this node.
	if responding > 1 || (responding == 1 && voters == 1) {
		return
	}
	for i := range *f {
		if p := &(*f)[i]; p.Kind == NoLeader {
			p.Remedy += "; " + StrandedRemedy
		}
	}
}
