package node

import (
	"encoding/base64"
	"fmt"
	"net/http"
	"strings"

	"muster/node/apitypes"
	"muster/node/feature"
	"muster/node/limits"
	"muster/node/peers"
	"muster/offers/registry"
)

// filler consumes a limit through the API.
type filler struct {
	share int64                 // replaces the limit's share, to save time; 0 keeps it
	add   func(team, int) error // uses at most a fifth of the share, with objects that the number makes unique
	count func(team) int        // for a limit that evicts, the number of the team's records
}

// sending returns a filler.add that sends a request, in which # stands for the number.
func sending(request string) func(team, int) error {
	return func(m team, n int) error { return m.send(strings.ReplaceAll(request, "#", fmt.Sprint(n))) }
}

func zeros(size int) string { return base64.StdEncoding.EncodeToString(make([]byte, size)) }

func fileOfSize(size int) string { return `{"files":[{"data":"` + zeros(size) + `"}]}` }

// tenOf returns a list of JSON elements, in which ? stands for a digit.
func tenOf(element string) string {
	var all []string
	for i := range 10 {
		all = append(all, strings.ReplaceAll(element, "?", fmt.Sprint(i)))
	}
	return strings.Join(all, ",")
}

func serviceRequest(id, image, ports, fields string) string {
	return fmt.Sprintf(`PUT /v2/apps/TEAM/%s?force=true {"instances":0,"container":{"type":"MESOS","docker":{"image":%q},`+
		`"portMappings":[%s]},"networks":[{"mode":"container/bridge"}]%s}`, id, image, ports, fields)
}

func jobBody(id, image, description string) string {
	return fmt.Sprintf(`{"id":"TEAM.%s","description":%q,"run":{"cpus":0.1,"mem":32,"disk":0,"cmd":"true","docker":{"image":%q}}}`,
		id, description, image)
}

var subscribing = sending(`POST /api/v1/scheduler {"type":"SUBSCRIBE","subscribe":{"framework_info":` +
	`{"name":"f#","user":"nobody","failover_timeout":3600}}}`)

var fillers = map[*limits.Limit]filler{
	limits.ImageNames: {share: 10, add: func(m team, n int) error { return m.push(fmt.Sprint("TEAM/web:", n), "layer") }},
	limits.ImageData: {share: 100_000, add: func(m team, n int) error {
		return m.push(fmt.Sprint("TEAM/large:", n), fmt.Sprint(n, zeros(12_000)))
	}},
	limits.Secrets:    {share: 10, add: sending("PUT /muster/v1/secrets/TEAM/s# " + fileOfSize(1))},
	limits.Configs:    {share: 10, add: sending("PUT /muster/v1/configs/TEAM/c# " + fileOfSize(1))},
	limits.SecretData: {share: 1_000_000, add: sending("PUT /muster/v1/configs/TEAM/large# " + fileOfSize(195_000))},
	limits.Definitions: {share: 300_000, add: func(m team, n int) error {
		service := sending(serviceRequest("large#", "web", "", `,"cmd":"`+zeros(10_000)+`"`))(m, n)
		if job := sending("POST /v1/jobs "+jobBody("large#", "web", zeros(10_000)))(m, n); job == nil {
			return nil
		}
		return service // both kinds must be rejected
	}},
	limits.ServicePorts: {share: 50, add: sending(serviceRequest("ports#", "web", tenOf(`{"containerPort":8?}`), ""))},
	limits.NodePorts: {share: 50, add: func(m team, n int) error {
		return sending(serviceRequest("published#", "web", "", `,"publish":[`+tenOf(`{"port":#?,"address":"127.0.0.1"}`)+`]`))(m, 2100+n)
	}},
	limits.VirtualIPs: {
		share: 60, add: sending(serviceRequest("vips#", "web", `{"containerPort":80,"labels":{`+tenOf(`"VIP_?":"/TEAM/v#-?:80"`)+`}}`, "")),
	},
	limits.ExposedHosts: {share: 50, add: sending(serviceRequest("hosts#", "web", `{"containerPort":80}`,
		`,"expose":[`+tenOf(`{"host":"h#-?.TEAM.test"}`)+`]`))},
	limits.Variables:  {share: 10_000, add: sending(`POST /muster/v1/variables {"name":"v#","value":"` + zeros(1500) + `"}`)},
	limits.Frameworks: {add: subscribing},
	limits.Subgroups:  {share: 5, add: sending(`PUT /muster/v1/subgroups/TEAM/project# {}`)},
	limits.Silences:   {share: 5, add: sending(`POST /muster/v1/silences {"duration":"1h","service":"/TEAM/web"}`)},
	limits.Tokens: {add: func(m team, _ int) error {
		m.token = m.adminToken
		return m.send("POST /muster/v1/users/TEAM/tokens {}")
	}},

	limits.FrameworkData:   {share: 200_000, add: subscribing},
	limits.ReplicatedState: {share: 500_000, add: sending("PUT /muster/v1/configs/TEAM/state# " + fileOfSize(1))},

	limits.AuditRecords: {
		share: 10, add: sending("PUT /muster/v1/secrets/TEAM/audited " + fileOfSize(1)),
		count: func(m team) int { return m.countIn("GET /muster/v1/audit", "/TEAM/audited\",") },
	},
	limits.FailedAuditRecords: {
		share: 10, count: func(m team) int { return m.countIn("GET /muster/v1/audit?user=TEAM", `"status":404`) },
		add: func(m team, _ int) error {
			m.mustFail(m.send("DELETE /muster/v1/secrets/TEAM/missing"), "404")
			return nil
		},
	},
	limits.WorkerAuditRecords: {
		share: 3, add: team.reportAuditRecord,
		count: func(m team) int { return m.countIn("GET /muster/v1/audit?user=TEAM", `"unverified":true`) },
	},
	limits.TaskFailures: {
		share: 4 << 10, add: team.reportFailure,
		count: func(m team) int { return m.countIn("GET "+apitypes.FailuresPath, `"TEAM_`) },
	},

	limits.Users:      {add: sending(`POST /muster/v1/users {"name":"u#","role":"viewer"}`)},
	limits.UserData:   {add: sending(`POST /muster/v1/users/other/tokens {}`)},
	limits.Groups:     {add: sending(`PUT /muster/v1/groups/TEAM {}`)},
	limits.JoinTokens: {add: sending(`POST /muster/v1/tokens {}`)},
	limits.Webhooks:   {add: sending(`PUT /muster/v1/webhooks/w# {}`)},
	limits.CSIVolumes: {add: sending(`POST /muster/v1/csi/volumes {}`)},

	limits.SSOUsers:     {add: sending(`PUT /muster/v1/sso/corp/rules/r# {}`)},
	limits.SSOProviders: {add: sending(`PATCH /muster/v1/sso/p# {}`)},
}

// reportFailure starts a task in the team's group, and sends the report that its node would send after a crash.
func (m team) reportFailure(n int) error {
	m.asAdmin(fmt.Sprintf(`POST /v2/apps {"id":"/%s/crash%d","cmd":"true","cpus":0.01,"mem":32,"networks":[{"mode":"host"}]}`, m.name, n))
	var failure apitypes.TaskFailure
	eventually(m.t, "the task to start", func() bool {
		v, err := m.views.Snapshot(m.t.Context())
		m.must(err)
		for _, task := range v.Tasks() {
			if id := task.GetTaskId().GetValue(); strings.HasPrefix(id, fmt.Sprintf("%s_crash%d.", m.name, n)) {
				failure.Framework, failure.Task = task.GetFrameworkId().GetValue(), id
			}
		}
		return failure.Task != ""
	})
	report := feature.Request{Method: http.MethodPost, Path: apitypes.FailuresPath + "/report"}
	_, err := feature.Call[struct{}](m.t.Context(), m.forwarder, report, failure)
	return err
}

// reportAuditRecord sends the record of a request that the team has sent to a worker, which all teams share.
func (m team) reportAuditRecord(n int) error {
	if m.thief == nil {
		m.thief = map[string]*attacker{registry.RoleWorker: m.joinAttacker(registry.RoleWorker)}
	}
	at := m.thief[registry.RoleWorker].endpoint(m.mesh.ID(), peers.HTTPProtocol)
	request := fmt.Sprintf(`POST /muster/v1/audit [{"id":"%d","user":%q,"status":200}]`, n, m.name)
	if status, body := at.send(m.t, request, http.Header{}); status != http.StatusOK {
		return fmt.Errorf("%s: %d %s", request, status, body)
	}
	return nil
}
