package webhook

import (
	"bytes"
	"context"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"muster/isolate/lib/httpheader"
)

const (
	postTimeout = 10 * time.Second
	maxResponse = 8 << 10
	minSecret   = 7 // shorter parts of a URL's path and query are ordinary words
)

// rejection is a response other than 2xx.
type rejection struct {
	status int
	reason string // from the response's body; only admins see it
}

func (r rejection) Error() string {
	return strings.TrimSuffix(fmt.Sprintf("the receiver responded with status %d: %s", r.status, r.reason), ": ")
}

// post sends a message once. Its error does not contain the URL, which is often a secret.
func (f *Feature) post(ctx context.Context, h Hook, m Message) (retryAfter time.Duration, err error) {
	if h.URL == "" {
		return 0, errors.New("its URL cannot be decrypted: run `muster secret key import FILE`; if the key is lost, " +
			"run `muster secret key rotate --force` and set the webhook again")
	}
	m.Cluster = f.cfg.Cluster
	var body bytes.Buffer
	encoder := json.NewEncoder(&body)
	encoder.SetEscapeHTML(h.Format == "") // the escapes would count toward the size limits of the other formats
	if err := encoder.Encode(h.Format.payload(m, time.Now())); err != nil {
		return 0, err
	}
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, h.URL, &body)
	if err != nil {
		return 0, errInvalidURL
	}
	request.Header.Set("Content-Type", "application/json")
	if query := request.URL.Query(); h.Format == Discord {
		query.Set("wait", "true") // otherwise Discord reports no error for a message that it fails to save
		request.URL.RawQuery = query.Encode()
	}
	client := http.Client{
		Transport: f.cfg.Transport, Timeout: postTimeout,
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}
	response, err := client.Do(request)
	if err != nil {
		return 0, errors.Unwrap(err) // always a *url.Error
	}
	defer response.Body.Close()
	if response.StatusCode/100 == 2 {
		return 0, nil
	}
	retryAfter, _ = httpheader.RetryAfter(response.Header) // the header is optional
	return retryAfter, rejection{response.StatusCode, readReason(response.Body, request.URL)}
}

// readReason returns the start of a response as one line, without the parts of the URL that error pages often repeat.
func readReason(body io.Reader, u *url.URL) string {
	text, err := io.ReadAll(io.LimitReader(body, maxResponse))
	if err != nil {
		return "its reason is unreadable: " + err.Error()
	}
	secrets := strings.FieldsFunc(u.Path+"/"+u.RequestURI(), func(r rune) bool { return strings.ContainsRune("/?&=", r) })
	for _, values := range u.Query() {
		secrets = append(secrets, values...)
	}
	secrets = slices.DeleteFunc(secrets, func(s string) bool { return len(s) < minSecret })
	if password, _ := u.User.Password(); u.User != nil {
		user := u.User.Username()
		secrets = append(secrets, user, password, base64.StdEncoding.EncodeToString([]byte(user+":"+password)))
	}
	slices.SortFunc(secrets, func(a, b string) int { return len(b) - len(a) })
	var pairs []string
	for _, secret := range secrets {
		if secret != "" {
			pairs = append(pairs, secret, "***")
		}
	}
	return fmt.Sprintf("%.300s", strings.Join(strings.Fields(escapeLine(strings.NewReplacer(pairs...), string(text))), " "))
}
