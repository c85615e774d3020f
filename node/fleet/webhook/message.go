package webhook

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"time"

	"muster/node/problems"
)

const (
	postTimeout  = 10 * time.Second
	maxTextLines = 10
)

// Message is the body of a request to a webhook.
type Message struct {
	Cluster  string             `json:"cluster"`
	Text     string             `json:"text"` // a summary for chat services
	Firing   []problems.Problem `json:"firing"`
	Resolved []problems.Problem `json:"resolved"`
}

// newMessage returns a message whose lists are empty in JSON, instead of null.
func newMessage() Message {
	return Message{Firing: []problems.Problem{}, Resolved: []problems.Problem{}}
}

func (m Message) size() int { return len(m.Firing) + len(m.Resolved) }

// chatEscaper keeps the texts of tasks and nodes from becoming mentions, disguised links or further lines.
var chatEscaper = strings.NewReplacer(
	"&", "&amp;", "<", "&lt;", ">", "&gt;", "@", "@\u200b", "](", "] (", "\n", " ", "\r", " ")

func (m Message) summarize() string {
	var lines []string
	for _, p := range m.Firing {
		lines = append(lines, chatEscaper.Replace(fmt.Sprintf("[%s] %s: %.200s", p.Severity, p.Summary, p.Cause)))
	}
	for _, p := range m.Resolved {
		lines = append(lines, chatEscaper.Replace("[resolved] "+p.Summary))
	}
	if more := len(lines) - maxTextLines; more > 0 {
		lines = append(lines[:maxTextLines], fmt.Sprintf("and %d more", more))
	}
	return "Cluster " + m.Cluster + "\n" + cmp.Or(strings.Join(lines, "\n"), "This is a test message.")
}

// post sends a message once. Its error contains neither the URL, which is often a secret, nor the response's body.
func (f *Feature) post(ctx context.Context, h Hook, m Message) (retryAfter time.Duration, err error) {
	m.Cluster = f.cfg.Cluster
	m.Text = m.summarize()
	body, err := json.Marshal(m)
	if err != nil {
		return 0, err
	}
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, h.URL, bytes.NewReader(body))
	if err != nil {
		return 0, errInvalidURL
	}
	request.Header.Set("Content-Type", "application/json")
	sender := http.Client{
		Transport: f.cfg.Transport, Timeout: postTimeout,
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}
	response, err := sender.Do(request)
	if err != nil {
		return 0, errors.Unwrap(err) // always a *url.Error
	}
	defer response.Body.Close()
	if response.StatusCode/100 == 2 {
		return 0, nil
	}
	seconds, _ := strconv.ParseUint(response.Header.Get("Retry-After"), 10, 16) // the header is optional
	return time.Duration(seconds) * time.Second, fmt.Errorf("the receiver responded with status %d", response.StatusCode)
}
