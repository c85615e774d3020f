package marathon

import (
	"testing"

	"muster/node/frameworks/app"
	"muster/node/frameworks/services"
)

func TestViewAddsExitCodeWithoutChangingTheRecord(t *testing.T) {
	stored := &services.Exit{Failed: true, Message: "Command terminated with signal SIGSEGV"}
	st := services.Status{App: &app.App{}}
	st.Exited = services.Exits{stored}
	if got := viewOf(st, embeds{}).Exited[0].Code; got != 139 || stored.Code != 0 {
		t.Errorf("got the code %d in the view and %d in the record, want 139 and 0", got, stored.Code)
	}
}
