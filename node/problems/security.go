package problems

import "strings"

// Security holds the facts about what a stolen machine or join token would allow.
type Security struct {
	NotSecured      bool
	NoAdmin         bool
	Anonymous       bool     // the leader requires no credentials
	Unencrypted     bool     // passwords or webhook URLs are stored in plain text
	KeyNotExported  bool     // a restore would need a key that only the quorum has
	UnlimitedTokens []string // IDs of the join tokens that admit any number of voters and never expire
	Risks           []Risk
	LoopbackOnly    bool // no other machine can reach any member
}

// DevCluster is the name of the cluster that `muster dev` creates.
const DevCluster = "dev"

// Risk is a property of a node that defeats the confinement of workers.
type Risk struct{ Node, Peer, Cause, Remedy string }

func (f *findings) checkSecurity(s *Snapshot) {
	trial := s.Name == DevCluster && s.Security.LoopbackOnly // it has no other machine to distrust
	if s.Security.NotSecured && !trial {
		p := f.add(NotSecured, s.Name, "root on any node, including a worker, can run tasks anywhere and read all secrets")
		if s.Security.Anonymous {
			p.Cause = "every local user of a node can become root on every node, and read all secrets"
		}
		if s.Security.NoAdmin {
			p.Remedy = "see `muster cluster secure --admin admin --dry-run`, and then run " +
				"`muster cluster secure --admin admin --yes` as root on a voter"
		}
	}
	if s.Security.Unencrypted {
		f.add(NotEncrypted, s.Name, "snapshots contain the passwords in profiles and the URLs of webhooks")
	}
	if s.Security.KeyNotExported && !trial {
		f.add(KeyNotExported, s.Name, "a restore on a new machine would lose secrets, configs, passwords and webhooks")
	}
	if ids := s.Security.UnlimitedTokens; len(ids) > 0 && !trial {
		var commands []string
		for _, id := range ids {
			commands = append(commands, Remedyf("`muster token rm %s`", id))
		}
		f.addf(JoinTokenUnlimited, s.Name, "any machine that joins with %s may receive all keys and secrets",
			strings.Join(ids, " or ")).Remedy = "once your nodes have joined, run " + strings.Join(commands, " and ")
	}
	for _, n := range s.UnapprovedNames {
		p := f.addNode(NodeNameNotApproved, n, "a worker's or gateway's name with a dot needs a label; "+
			"once its certificate is renewed without one, clients cannot connect by that name")
		p.Remedy = Remedyf("if the name is this machine's, run `muster node set %s --label %s`, and then "+
			"`muster node restart %s`", n.Name, "tls-name="+n.Name, n.Name)
	}
	for _, r := range s.Security.Risks {
		p := f.add(NodeInsecure, r.Node, r.Cause)
		p.Subject.ID, p.Remedy, p.part = r.Peer, r.Remedy, r.Cause
	}
}
