// Command executor is a custom executor that uses only the standard library and speaks the executor API in JSON. The
// framework message "finish ID" finishes a task, "exit N" makes the executor exit with status N, and any other message
// is echoed. The executor survives a restart of its agent and then resends unacknowledged tasks and updates.
package main

import (
	"bufio"
	"bytes"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log"
	"net/http"
	"os"
	"strconv"
	"strings"
	"time"
)

type object = map[string]any

// program holds the executor's state. Only one goroutine may access it.
type program struct {
	url, token string
	self       object            // executor_id and framework_id
	tasks      map[string]object // tasks for which no status update has been acknowledged yet
	updates    map[string]object // unacknowledged updates, by UUID
}

func main() {
	log.SetOutput(os.Stdout)
	p := &program{
		url:   "http://" + os.Getenv("MESOS_AGENT_ENDPOINT") + "/api/v1/executor",
		token: os.Getenv("MESOS_EXECUTOR_AUTHENTICATION_TOKEN"),
		self: object{"executor_id": object{"value": os.Getenv("MESOS_EXECUTOR_ID")},
			"framework_id": object{"value": os.Getenv("MESOS_FRAMEWORK_ID")}},
		tasks: map[string]object{}, updates: map[string]object{},
	}
	for {
		log.Print("stream ended: ", p.follow())
		time.Sleep(100 * time.Millisecond)
	}
}

// follow subscribes and handles events until the stream closes.
func (p *program) follow() error {
	var tasks, updates []object
	for _, t := range p.tasks {
		tasks = append(tasks, t)
	}
	for _, u := range p.updates {
		updates = append(updates, object{"status": u})
	}
	r, err := p.post("SUBSCRIBE", object{"unacknowledged_tasks": tasks, "unacknowledged_updates": updates})
	if err != nil {
		return err
	}
	defer r.Body.Close()
	if r.StatusCode != http.StatusOK {
		text, _ := io.ReadAll(r.Body)
		return errors.New(r.Status + ": " + string(text))
	}
	body := bufio.NewReader(r.Body)
	for {
		e, err := record(body)
		if err != nil {
			return err
		}
		log.Print("event ", e["type"])
		if err := p.handle(e); err != nil {
			log.Print(err) // the update is resent with the next subscription
		}
	}
}

// record reads one event of a RecordIO stream.
func record(body *bufio.Reader) (e object, err error) {
	line, err := body.ReadString('\n')
	if err != nil {
		return nil, err
	}
	size, err := strconv.Atoi(strings.TrimSpace(line))
	if err != nil {
		return nil, err
	}
	text := make([]byte, size)
	if _, err := io.ReadFull(body, text); err != nil {
		return nil, err
	}
	return e, json.Unmarshal(text, &e)
}

func (p *program) handle(e object) error {
	switch e["type"] {
	case "LAUNCH":
		t := at(e, "launch", "task").(object)
		id := at(t, "task_id", "value").(string)
		p.tasks[id] = t
		return p.update(id, "TASK_RUNNING")
	case "KILL":
		return p.update(at(e, "kill", "task_id", "value").(string), "TASK_KILLED")
	case "ACKNOWLEDGED":
		delete(p.tasks, at(e, "acknowledged", "task_id", "value").(string))
		delete(p.updates, at(e, "acknowledged", "uuid").(string))
	case "MESSAGE":
		return p.message(at(e, "message", "data").(string))
	case "SHUTDOWN":
		log.Print("shut down")
		os.Exit(0)
	}
	return nil
}

func (p *program) message(encoded string) error {
	var data []byte
	if err := json.Unmarshal([]byte(strconv.Quote(encoded)), &data); err != nil {
		return err
	}
	switch verb, what, _ := strings.Cut(string(data), " "); verb {
	case "finish":
		return p.update(what, "TASK_FINISHED")
	case "exit":
		code, err := strconv.Atoi(what)
		if err != nil {
			return err
		}
		os.Exit(code)
	}
	return p.call("MESSAGE", object{"data": data})
}

func (p *program) update(task, state string) error {
	uuid := make([]byte, 16)
	if _, err := rand.Read(uuid); err != nil {
		return err
	}
	encoded, err := json.Marshal(uuid)
	if err != nil {
		return err
	}
	status := object{"task_id": object{"value": task}, "state": state, "source": "SOURCE_EXECUTOR", "uuid": uuid,
		"executor_id": p.self["executor_id"]}
	p.updates[strings.Trim(string(encoded), `"`)] = status
	return p.call("UPDATE", object{"status": status})
}

// call sends a call and returns an error unless the status is 202 Accepted.
func (p *program) call(kind string, payload object) error {
	r, err := p.post(kind, payload)
	if err != nil {
		return err
	}
	defer r.Body.Close()
	if r.StatusCode != http.StatusAccepted {
		text, _ := io.ReadAll(r.Body)
		return fmt.Errorf("%s: %s: %s", kind, r.Status, text)
	}
	return nil
}

func (p *program) post(kind string, payload object) (*http.Response, error) {
	call := object{"type": kind, strings.ToLower(kind): payload}
	for name, id := range p.self {
		call[name] = id
	}
	body, err := json.Marshal(call)
	if err != nil {
		return nil, err
	}
	r, err := http.NewRequest(http.MethodPost, p.url, bytes.NewReader(body))
	if err != nil {
		return nil, err
	}
	r.Header.Set("Content-Type", "application/json")
	if p.token != "" {
		r.Header.Set("Authorization", "Bearer "+p.token)
	}
	return http.DefaultClient.Do(r)
}

// at returns the value at path in nested JSON objects.
func at(v any, path ...string) any {
	for _, name := range path {
		v = v.(object)[name]
	}
	return v
}
