package cli

import (
	"bytes"
	"io"
	"net/http"
	"net/url"
	"regexp"
	"strings"

	"google.golang.org/protobuf/proto"

	"muster/node/client"
	"muster/offers/mesos/agent"
	"muster/offers/mesos/master"
)

var (
	// receiverRoutes matches the paths that read or change the node that receives them, unless they name another one.
	receiverRoutes = regexp.MustCompile(`^/(health|flags|metrics|files)\b|^/muster/v1/(settings$|images($|/(pull|prune|` +
		`push|uploads|archive|volumes)$)|(leave|restart-task|quorum|clock|network|usage|oversubscription|disks|volumes|trash|output)\b)`)

	// The following expressions match the messages of status 503, which released nodes fix.

	// leaderChanged is the rejection by a node that has stopped leading. The step that has failed has stored nothing.
	leaderChanged = regexp.MustCompile(`(not stored: )?(this node is not the leader|` +
		`the scheduler is not running on this node)$`)
	// outcomeUnknown means that the leader was lost during the request.
	outcomeUnknown = regexp.MustCompile(`may or may not have|before the outcome of the operation was known`)
	// lacksLeader reports whether the node has waited for an election in vain. Repeating would only delay the error.
	lacksLeader = regexp.MustCompile(`no leader (is known|elected)`).MatchString
)

// concernsReceiver reports whether a request would mean something else on another node.
func concernsReceiver(u *url.URL) bool {
	return u.Query().Get("node") == "" && receiverRoutes.MatchString(u.Path)
}

// isRepeatable reports whether a request has failed because of its node or a leader change, and is safe to repeat.
func isRepeatable(r *http.Request, err error, rejection string) bool {
	switch {
	case r.Body != nil && r.Body != http.NoBody && r.GetBody == nil: // the stream has been consumed
		return false
	case err != nil:
		return client.Untaken(err) || isRead(r)
	case outcomeUnknown.MatchString(rejection):
		return isRead(r)
	}
	// Text before the rejection names one of several steps, and an earlier step may have had an effect.
	at := leaderChanged.FindStringIndex(rejection)
	return at != nil && (at[0] == 0 || r.Method == http.MethodPut || r.Method == http.MethodDelete || isRead(r))
}

// isRead reports whether a request changes nothing. The Mesos API uses POST for reads too.
func isRead(r *http.Request) bool {
	if !strings.HasSuffix(r.URL.Path, "/api/v1") || r.GetBody == nil {
		return r.Method == http.MethodGet && (r.Body == nil || r.Body == http.NoBody)
	}
	body, err := r.GetBody()
	if err != nil {
		return false
	}
	encoded, err := io.ReadAll(body)
	masterCall, agentCall := &master.Call{}, &agent.Call{}
	var name string
	if r.URL.Path == "/api/v1" && proto.Unmarshal(encoded, masterCall) == nil {
		name = masterCall.GetType().String()
	} else if r.URL.Path != "/api/v1" && proto.Unmarshal(encoded, agentCall) == nil {
		name = agentCall.GetType().String()
	}
	return err == nil && (strings.HasPrefix(name, "GET_") || name == "READ_FILE" || name == "SUBSCRIBE")
}

// unavailableMessage returns the message of a response with status 503, or "". It closes the body of such a response,
// and replaces it with a copy.
func unavailableMessage(response *http.Response) string {
	if response == nil || response.StatusCode != http.StatusServiceUnavailable {
		return ""
	}
	defer response.Body.Close()
	text, _ := io.ReadAll(io.LimitReader(response.Body, 64<<10)) // a truncated message is more useful than none
	response.Body = io.NopCloser(bytes.NewReader(text))
	return plainMessage(strings.TrimSpace(string(text)))
}
