package browser

import (
	"bufio"
	"bytes"
	"context"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"regexp"
	"syscall"
	"time"
)

// timeout is the timeout for a page to show the expected content.
const timeout = 3 * time.Minute

// Browser controls one browser window.
type Browser struct {
	ctx     context.Context
	driver  *exec.Cmd
	dir     string // temporary directory for the browser's files
	session string // URL of the WebDriver session
	Clicks  int    // number of clicks since the last Open
}

var started = regexp.MustCompile(`started successfully on port (\d+)`)

// Start opens a window of the given size in pixels. The browser is killed when ctx is done.
func Start(ctx context.Context, width, height int) (*Browser, error) {
	dir, err := os.MkdirTemp("", "muster-browser-")
	if err != nil {
		return nil, err
	}
	b := &Browser{ctx: ctx, driver: exec.CommandContext(ctx, "chromedriver", "--port=0"), dir: dir}
	b.driver.Env = append(os.Environ(), "HOME="+dir, "TMPDIR="+dir)
	b.driver.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	b.driver.Cancel = b.kill
	out, err := b.driver.StdoutPipe()
	if err != nil {
		return nil, err
	}
	if err := b.driver.Start(); err != nil {
		return nil, errors.Join(fmt.Errorf("failed to start chromedriver (Debian package chromium-driver): %w", err), os.RemoveAll(dir))
	}
	lines := bufio.NewScanner(out)
	for lines.Scan() {
		if port := started.FindStringSubmatch(lines.Text()); port != nil {
			go func() { _, _ = io.Copy(io.Discard, out) }() // discard the output until chromedriver exits
			if err := b.open("http://127.0.0.1:"+port[1], width, height); err != nil {
				return nil, errors.Join(err, b.Close())
			}
			return b, nil
		}
	}
	return nil, errors.Join(errors.New("chromedriver did not start"), b.Close())
}

func (b *Browser) open(driver string, width, height int) error {
	// The background networking flags stop Chromium from contacting its vendor's servers.
	args := []string{
		"--headless", "--disable-gpu", "--disable-dev-shm-usage", "--disable-quic", "--no-first-run", "--disable-background-networking", "--disable-component-update", "--disable-sync",
		"--user-data-dir=" + b.dir, fmt.Sprintf("--window-size=%d,%d", width, height),
	}
	if os.Geteuid() == 0 {
		args = append(args, "--no-sandbox") // required to run as root
	}
	options := map[string]any{"args": args}
	if path, err := exec.LookPath("chromium"); err == nil {
		options["binary"] = path
	}
	var answer struct {
		ID string `json:"sessionId"`
	}
	b.session = driver + "/session"
	err := b.call(http.MethodPost, "", map[string]any{"capabilities": map[string]any{"alwaysMatch": map[string]any{"goog:chromeOptions": options}}}, &answer)
	b.session += "/" + answer.ID
	return err
}

// Close stops the browser and removes its temporary files.
func (b *Browser) Close() error {
	_ = b.call(http.MethodDelete, "", nil, nil) // let the browser exit gracefully before it is killed
	err := b.kill()
	_ = b.driver.Wait() // the error only reports the kill
	for end := time.Now().Add(timeout); ; time.Sleep(50 * time.Millisecond) {
		gone := os.RemoveAll(b.dir) // retried, because a browser process may still be writing to the directory
		if gone == nil || time.Now().After(end) {
			return errors.Join(err, gone)
		}
	}
}

func (b *Browser) kill() error {
	if err := syscall.Kill(-b.driver.Process.Pid, syscall.SIGKILL); err != nil && err != syscall.ESRCH {
		return err
	}
	return nil
}

func (b *Browser) call(method, path string, body, into any) error {
	var content bytes.Buffer
	if body != nil {
		if err := json.NewEncoder(&content).Encode(body); err != nil {
			return err
		}
	}
	request, err := http.NewRequestWithContext(b.ctx, method, b.session+path, &content)
	if err != nil {
		return err
	}
	resp, err := http.DefaultClient.Do(request)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	var answer struct{ Value json.RawMessage }
	if err := json.NewDecoder(resp.Body).Decode(&answer); err != nil {
		return fmt.Errorf("%s %s: %w", method, path, err)
	}
	if resp.StatusCode != http.StatusOK {
		return fmt.Errorf("%s %s: %.500s", method, path, answer.Value)
	}
	if into == nil {
		return nil
	}
	return json.Unmarshal(answer.Value, into)
}

// Open navigates to a URL.
func (b *Browser) Open(address string) error {
	b.Clicks = 0
	return b.call(http.MethodPost, "/url", map[string]string{"url": address}, nil)
}

// Run executes a script in the page, and decodes the script's return value into the given destination. The script may
// use await.
func (b *Browser) Run(script string, into any, args ...any) error {
	if args == nil {
		args = []any{}
	}
	whole := "const done = arguments[arguments.length - 1]; (async (...args) => {" + script + "})(...arguments).then(done)"
	return b.call(http.MethodPost, "/execute/async", map[string]any{"script": whole, "args": args}, into)
}

// DevTools calls a Chrome DevTools Protocol method.
func (b *Browser) DevTools(method string, params map[string]any, into any) error {
	return b.call(http.MethodPost, "/goog/cdp/execute", map[string]any{"cmd": method, "params": params}, into)
}

// BusyTime returns how long the page's main thread has been busy. The browser starts counting when Performance.enable
// is called through DevTools.
func (b *Browser) BusyTime() (time.Duration, error) {
	var answer struct {
		Metrics []struct {
			Name  string
			Value float64
		}
	}
	err := b.DevTools("Performance.getMetrics", map[string]any{}, &answer)
	for _, m := range answer.Metrics {
		if m.Name == "TaskDuration" {
			return time.Duration(m.Value * float64(time.Second)), err
		}
	}
	return 0, errors.Join(errors.New("the browser does not report its CPU time"), err)
}

// until runs a script until it returns something other than false.
func (b *Browser) until(what, script string, args ...any) error {
	for end := time.Now().Add(timeout); ; {
		var ok bool
		if err := b.Run(script, &ok, args...); err != nil {
			return fmt.Errorf("%s: %w", what, err)
		}
		if ok {
			return nil
		}
		if time.Now().After(end) {
			text, _ := b.Text() // only used in the error message
			return fmt.Errorf("%s: timed out after %v; page text:\n%s", what, timeout, text)
		}
		select {
		case <-b.ctx.Done():
			return context.Cause(b.ctx)
		case <-time.After(50 * time.Millisecond):
		}
	}
}

// WaitForText waits until all texts are visible on the page.
func (b *Browser) WaitForText(texts ...string) error {
	return b.until(fmt.Sprintf("sees %q", texts), `const all = document.body?.innerText ?? ""; return args[0].every(t => all.includes(t))`, texts)
}

// WaitForTextIn waits until the element that matches a CSS selector contains text.
func (b *Browser) WaitForTextIn(selector string) error {
	return b.until("shows "+selector, `return !!document.querySelector(args[0])?.innerText.trim()`, selector)
}

// Text returns the visible text of the page.
func (b *Browser) Text() (text string, err error) {
	return text, b.Run(`return document.body.innerText`, &text)
}

// Click waits for a link, button or summary element whose label starts with text, and clicks the first one.
func (b *Browser) Click(text string) error {
	b.Clicks++
	return b.until(fmt.Sprintf("click at %q", text), `
		const open = document.querySelector("dialog[open]") ?? document;
		const all = [...open.querySelectorAll("a, button, summary")]
			.filter(e => e.checkVisibility() && !e.disabled && e.innerText.trim().startsWith(args[0]));
		all[0]?.click();
		return all.length > 0`, text)
}

// Fill waits for the input or text area that matches a CSS selector, and replaces its text.
func (b *Browser) Fill(selector, text string) error {
	return b.until("fill "+selector, `
		const field = document.querySelector(args[0]);
		if (!field) return false;
		field.value = args[1];
		field.dispatchEvent(new InputEvent("input", {bubbles: true}));
		return true`, selector, text)
}

// Focus waits for an enabled element that matches a CSS selector, and gives it the keyboard focus.
func (b *Browser) Focus(selector string) error {
	return b.until("focus "+selector, `
		const element = document.querySelector(args[0]);
		element?.focus();
		return element === document.activeElement`, selector)
}

// WaitForList waits until the elements that match a CSS selector have exactly the given texts, in any order.
func (b *Browser) WaitForList(selector string, texts ...string) error {
	return b.until(fmt.Sprintf("%s lists %q", selector, texts), `
		const found = [...document.querySelectorAll(args[0])].map(e => e.innerText.trim());
		return JSON.stringify(found.sort()) === JSON.stringify((args[1] ?? []).sort())`, selector, texts)
}

// WaitForElement waits until an element matches a CSS selector.
func (b *Browser) WaitForElement(selector string) error {
	return b.until("has "+selector, `return !!document.querySelector(args[0])`, selector)
}

// Type sends keys, one at a time, to the focused element.
func (b *Browser) Type(keys string) error {
	var actions []map[string]string
	for _, k := range keys {
		actions = append(actions, map[string]string{"type": "keyDown", "value": string(k)}, map[string]string{"type": "keyUp", "value": string(k)})
	}
	return b.call(http.MethodPost, "/actions", map[string]any{"actions": []any{map[string]any{"type": "key", "id": "keys", "actions": actions}}}, nil)
}

// WebDriver codes of non-printing keys, for use with Type.
const (
	Tab   = "\ue004"
	Enter = "\ue007"
)

// Screenshot saves a screenshot of the window as a PNG file.
func (b *Browser) Screenshot(file string) error {
	var text string
	if err := b.call(http.MethodGet, "/screenshot", nil, &text); err != nil {
		return err
	}
	png, err := base64.StdEncoding.DecodeString(text)
	if err != nil {
		return err
	}
	return os.WriteFile(file, png, 0o644)
}
