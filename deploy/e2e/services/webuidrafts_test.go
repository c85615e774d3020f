package services

import (
	"strings"
	"testing"

	"muster/deploy/e2e"
)

func TestWebUIKeepsStateOnlyForItsUser_Long(t *testing.T) {
	t.Parallel()
	o := &visitor{e2e.OpenBrowser(t, 1400, 900), t, newUICluster(t, 1).AwaitLeader()}
	root := e2e.Caller{Node: o.at}
	ann := o.at.As(root.Must("user", "add", "ann", "--role", "deployer", "--group", "/shop"))
	bob := o.at.As(root.Must("user", "add", "bob", "--role", "deployer", "--group", "/lab"))
	const password = "PASSWORD: sesame"
	signInSeesDraft := func(user e2e.Caller) bool {
		o.signIn("", user.UserToken)
		o.must(o.WaitForElement("textarea"))
		var text string
		o.must(o.Run(`return document.querySelector("textarea").value`, &text))
		return strings.Contains(text, password)
	}
	// expire revokes a user's token, and waits until the page has noticed that.
	expire := func(user *e2e.Caller) {
		user.UserToken = user.Must("user", "token", "replace")
		o.must(o.Run(`document.dispatchEvent(new Event("refresh"))`, nil))
		o.must(o.WaitForElement("[name=secret]"))
	}

	o.visit("new-service")
	o.signIn("", ann.UserToken)
	o.must(o.Fill("textarea", password))
	expire(&ann)
	var left string
	o.must(o.Run(`return JSON.stringify([{...sessionStorage}, {...localStorage}, document.title])`, &left))
	if left != `[{},{},"muster"]` {
		t.Errorf("after the session, the storage and the title are %s", left)
	}
	if !signInSeesDraft(ann) {
		t.Error("the draft is lost although its author has signed in again")
	}

	expire(&ann)
	if signInSeesDraft(bob) {
		t.Error("the next user sees the draft")
	}

	o.must(o.Fill("textarea", password))
	o.click("Sign out")
	if signInSeesDraft(bob) {
		t.Error("the draft has survived a sign-out")
	}
}
