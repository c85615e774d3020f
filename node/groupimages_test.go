package node

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"google.golang.org/protobuf/encoding/prototext"

	"muster/isolate/image/blob"
	"muster/node/config"
	"muster/node/images"
	"muster/offers/mesos"
	"muster/offers/mesos/scheduler"
)

func TestGroupCannotDeployImagesPushedUnderOtherPrefixes(t *testing.T) {
	c := &matrixCluster{testLeader: startSecuredCluster(t, func(cfg *config.Config) {
		cfg.Resources = "cpus:1;mem:512;disk:64"
	})}
	c.addUsers()
	expect := func(request string, want int) {
		t.Helper()
		status, body := tcpEndpoint(c.cfg.API).send(t, request, tokenHeader(c.tokens["group-deployer"]))
		if status != want || (status == http.StatusForbidden && !strings.Contains(body, "another prefix")) {
			t.Errorf("%s: got %d %s, want %d", request, status, body, want)
		}
	}
	const (
		service = `POST /v2/apps {"id":"/shop/%s","instances":0,"cpus":0.1,"mem":32,"container":{"docker":{"image":%q}}}`
		job     = `POST /v1/jobs {"id":"shop.%s","run":{"cpus":0.1,"mem":32,"docker":{"image":%q}}}`
	)
	expect(fmt.Sprintf(service, "stored", "pay/web:1"), http.StatusCreated)
	expect(fmt.Sprintf(job, "stored", "pay/web:1"), http.StatusCreated)

	ref := blob.Ref{Scope: blob.PushedScope, Digest: "sha256:" + strings.Repeat("0", 64), Size: 1}
	for _, name := range []string{"pay/web:1", "shop/web:1", "library/debian:12"} {
		img := images.Image{Name: "index.docker.io/" + name}
		img.Blobs = []blob.Ref{ref, ref, ref}
		c.check(c.images.Catalog.Put(t.Context(), img, string(c.mesh.ID())))
	}

	for _, request := range []string{service, job} {
		expect(fmt.Sprintf(request, "foreign", "pay/web:1"), http.StatusForbidden)
		expect(fmt.Sprintf(request, "own", "shop/web:1"), http.StatusCreated)
		expect(fmt.Sprintf(request, "shared", "debian:12"), http.StatusCreated)
	}
	if c.services.MayUseImage("/shop", "index.docker.io/pay/web:1") {
		t.Error("the group may see the image's digests, and push its layers under another name")
	}

	session, _ := c.subscribeAsGroup(c.cfg.API, nil)
	offer, launch := session.await(scheduler.Event_OFFERS).Offers.Offers[0], &mesos.Offer_Operation{}
	c.check(prototext.Unmarshal(fmt.Appendf(nil, `type:LAUNCH launch{task_infos{name:"t" task_id{value:"t"} agent_id{%v}
		command{value:"true"} container{type:DOCKER docker{image:"pay/web:1"}}}}`, offer.AgentId), launch))
	c.check(session.Accept(t.Context(), 0, []*mesos.OfferID{offer.Id}, launch))
	if update := session.await(scheduler.Event_UPDATE); !strings.Contains(update.String(), "another prefix") {
		t.Errorf("a framework's task: got %v, want it to be denied", update)
	}
	c.check(session.Teardown(t.Context()))

	expect(`PUT /v2/apps/shop/stored?force=true {"instances":1}`, http.StatusOK)
	expect("POST /v1/jobs/shop.stored/runs", http.StatusCreated)
	eventually(t, "the stored service and job to run", func() bool {
		running := 0
		for _, task := range c.agent.State().Tasks {
			if task.Task.GetState() == mesos.TaskState_TASK_RUNNING {
				running++
			}
		}
		return running == 2
	})
}
