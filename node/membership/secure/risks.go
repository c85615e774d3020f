package secure

import (
	"muster/node/apitypes"
	"muster/node/config"
	"muster/node/peers"
	"muster/node/problems"
	"muster/node/users/auth"
	"muster/offers/registry"
)

// Labels in a node's directory record. They reveal mistakes in its settings. A compromised node can omit them.
const (
	supportLabel        = "confines" // without it, a leader of 0.7.0 reports the node as a risk
	jwtKeyLabel         = "jwt_key"  // the fingerprint of jwt_secret_key
	passwordsLabel      = "plain_passwords"
	anonymousReadsLabel = "anonymous_reads"
)

// AddLabels adds the labels from which the leader finds a node's risks.
func AddLabels(labels map[string]string, cfg *config.Config, callers *auth.Authenticator) {
	labels[supportLabel] = "rosters"
	if callers.Tokens != nil {
		labels[jwtKeyLabel] = callers.Tokens.Fingerprint()
	}
	if callers.Credentials.HasPlainSecrets() {
		labels[passwordsLabel] = "yes"
	}
	if callers.Credentials != nil && cfg.AuthenticateReads == "off" {
		labels[anonymousReadsLabel] = "yes"
	}
}

type member struct {
	peer, name  string
	mayVote     bool              // according to the replicated state
	labels      map[string]string // nil if the leader has no record of the member
	alive       bool
	awaitsAdmin bool // its agent cannot register until an admin accepts its work
	oversized   bool // its agent cannot register until an admin accepts its resources
}

func (m member) risk(cause, remedy string) apitypes.SecurityRisk {
	return apitypes.SecurityRisk{Node: m.name, Peer: m.peer, Cause: cause, Remedy: remedy}
}

// findRisks examines the members that have a record.
func findRisks(members []member) []apitypes.SecurityRisk {
	risks, keyUsers := []apitypes.SecurityRisk{}, map[string]int{}
	for _, m := range members {
		keyUsers[m.labels[jwtKeyLabel]]++
	}
	for _, m := range members {
		if m.mayVote && !registry.MayVote(m.labels[peers.RoleLabel]) {
			risks = append(risks, m.risk("only its settings or an unfinished promotion keep it from voting; "+
				"its certificate gives access to all keys",
				problems.Remedyf("run `muster node demote %s`, or `muster node promote %s`", m.name, m.name)))
		}
		if role := m.labels[peers.RoleLabel]; !m.mayVote && role != "" && registry.MayVote(role) {
			risks = append(risks, m.risk("its demotion is incomplete, or a restore has undone its promotion, "+
				"so it may still have the replicated state",
				problems.Remedyf("run `muster node demote %s`, or `muster node promote %s`", m.name, m.name)))
		}
		if key := m.labels[jwtKeyLabel]; !m.mayVote && key != "" && keyUsers[key] > 1 {
			risks = append(risks, m.risk("it shares jwt_secret_key with other nodes, so it can sign any principal's token",
				"give it a key of its own, and replace the shared key"))
		}
		if !m.mayVote && m.labels[passwordsLabel] != "" {
			risks = append(risks, m.risk("its credentials file (the setting secrets) has passwords in plain text",
				"remove the file from it, or use sha256: hashes of long random passwords"))
		}
		if m.oversized {
			risks = append(risks, m.risk("its agent cannot register, because its volumes exceed its accepted disk space",
				problems.Remedyf("if you have added disk space, run `muster node accept %s --resources`", m.name)))
		}
		if m.awaitsAdmin {
			risks = append(risks, m.risk("its agent cannot register, because it has no proofs of placement for its work",
				problems.Remedyf("if you trust the machine, run `muster node accept %s`", m.name)))
		}
		if m.labels[anonymousReadsLabel] != "" {
			risks = append(risks, m.risk("it serves the cluster's state without credentials",
				"remove its setting authenticate_http_readonly"))
		}
	}
	return risks
}
