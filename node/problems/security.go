package problems

import "strings"

// Security holds the facts about what a stolen machine or join token would allow.
type Security struct {
	NotSecured      bool
	UnlimitedTokens []string // IDs of the join tokens that admit any number of voters and never expire
	Risks           []Risk
}

// Risk is a property of a node that defeats the confinement of workers.
type Risk struct{ Node, Peer, Cause, Remedy string }

func (f *findings) checkSecurity(s *Snapshot) {
	if s.Security.NotSecured {
		f.add(NotSecured, s.Name, "root on any node, including a worker, can run tasks anywhere and read all secrets")
	}
	if ids := s.Security.UnlimitedTokens; len(ids) > 0 {
		f.addf(JoinTokenUnlimited, s.Name, "any machine that joins with %s may receive all keys and secrets",
			strings.Join(ids, " or ")).Remedy = "once your nodes have joined, run `muster token rm " + ids[0] + "`"
	}
	for _, r := range s.Security.Risks {
		p := f.add(NodeInsecure, r.Node, r.Cause)
		p.Subject.ID, p.Remedy, p.part = r.Peer, r.Remedy, r.Cause
	}
}
